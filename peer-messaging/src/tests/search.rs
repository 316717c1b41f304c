//! Tests for the search.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;

use crate::MessengerError;
use crate::model::search::Query;
use crate::tests::harness::{Person, TestDirectory, draw, seed};

fn query(text: &str) -> Query {
    Query { text: text.into(), ..Query::default() }
}

pub(super) async fn found(person: &Person, text: &str) -> Vec<String> {
    let hits = person.messenger().search(query(text), 50).await.unwrap();
    hits.into_iter().map(|hit| hit.text).collect()
}

/// Adds enough notes for all earlier messages to be in the index.
async fn fill(person: &Person) {
    join_all((0..128).map(|_| person.send(person, "."))).await;
    person.send(person, ".").await;
}

#[tokio::test]
async fn words_of_any_script_are_found_whatever_their_case_and_accents() {
    let cases: [(&str, &[&str], &[&str]); 12] = [
        (
            "¿Mañana en el CAFÉ?",
            &["manana", "cafe\u{301} EL", "\"en el caf*\"", "m*"],
            &["caf", "\"el en\""],
        ),
        ("Große Straße in Łódź", &["GROSSE", "straẞe", "lodz"], &["gross"]),
        ("ΟΔΥΣΣΕΎΣ İstanbul", &["οδυσσευς", "οδυς*", "istanbul"], &["οδυς"]),
        ("Достопримечательность ёлка", &["ЕЛКА", "достопримечат*"], &["достопримечательности"]),
        ("مَرْحَبًا שָׁלוֹם", &["مرحبا", "שלום"], &["مرح"]),
        ("नमस्ते दुनिया", &["नमस्ते", "दुनि*"], &["नमस", "दनय"]),
        ("我们明天去北京吃饭", &["北京", "饭", "明天去"], &["京北"]),
        (
            "東京でラーメンをたべるｉＰｈｏｎｅ",
            &["ﾗｰﾒﾝ", "京で", "べ", "る", "iphone"],
            &["たへる"],
        ),
        ("สวัสดีครับ", &["ครับ", "วัส", "บ"], &["ครบ"]),
        ("학교에서 만나요", &["학교", "만나"], &["하"]),
        ("pizza™🍕❤️", &["🍕", "❤", "pizza"], &["🍔"]),
        ("ann@example.org, 10:30", &["example.org", "10:30"], &["org.example"]),
    ];
    let alice = Person::online(&TestDirectory::new(), "alice").await;
    alice.send_all(&alice, cases.iter().map(|case| case.0.into())).await;
    for place in ["among the newest", "in the index"] {
        for (text, hits, misses) in cases {
            for query in hits {
                assert_eq!(found(&alice, query).await, [text], "{query} {place}");
            }
            for query in misses {
                assert!(found(&alice, query).await.is_empty(), "{query} {place}");
            }
        }
        fill(&alice).await;
    }
    for wrong in ["", "\" * ?", &"x".repeat(513)] {
        assert!(matches!(
            alice.messenger().search(query(wrong), 1).await,
            Err(MessengerError::Query)
        ));
    }
}

#[tokio::test]
async fn the_index_finds_what_reading_every_message_finds() {
    let (mut seed, directory) = (seed(), TestDirectory::new());
    let (mut alice, bob) =
        (Person::online(&directory, "alice").await, Person::new(&directory, "bob"));
    let word = |seed: &mut u64| {
        let bound = 1 << draw(seed, 16);
        format!("{:x}", draw(seed, bound))
    };
    let text = |seed: &mut u64, words| (0..words).map(|_| word(seed)).collect::<Vec<_>>().join(" ");
    let (mut model, mut days) = (BTreeMap::new(), Vec::new());
    for day in 0..8 {
        alice.config.clock.advance(Duration::from_secs(86_400));
        days.push(alice.config.clock.unix_ms());
        let to = if day % 4 == 1 { &bob } else { &alice };
        let texts: Vec<_> = (0..75).map(|_| text(&mut seed, 8)).collect();
        for id in join_all(texts.iter().map(|text| alice.send(to, text))).await {
            let message = alice.message(id).await;
            model.insert(message.number, (message.text, to.name.to_string(), day));
        }
        // The long texts take the first segment beyond its limit.
        for words in [0, 3, 1500, 0, 5, 1500] {
            let among = if words > 9 { 50 } else { model.len() as u64 };
            let number = *model.keys().nth(draw(&mut seed, among) as usize).unwrap();
            let new = text(&mut seed, words);
            if new.is_empty() {
                alice.messenger().delete_for_me(number).await.unwrap();
                model.remove(&number);
            } else {
                alice.messenger().edit(number, new.as_str().into()).await.unwrap();
                model.get_mut(&number).unwrap().0 = new;
            }
        }
    }
    alice.restart(|_| {}).await;
    for round in 0..80 {
        let (a, b) = (word(&mut seed), word(&mut seed));
        let (text, parts) = match round % 4 {
            0 => (a.clone(), vec![format!(" {a} ")]),
            1 => (format!("{a}*"), vec![format!(" {a}")]),
            2 => (format!("\"{a} {b}\""), vec![format!(" {a} {b} ")]),
            _ => (format!("{a} {b}"), vec![format!(" {a} "), format!(" {b} ")]),
        };
        let with = (round % 3 == 0).then(|| "bob".to_owned());
        let (since, before) =
            (draw(&mut seed, 12).saturating_sub(5) as usize, draw(&mut seed, 1200));
        let expected = model.range(..before).rev().filter(|(_, (text, to, day))| {
            parts.iter().all(|part| format!(" {text} ").contains(part))
                && with.as_ref().is_none_or(|with| with == to)
                && *day >= since
        });
        let expected: Vec<u64> = expected.map(|(number, _)| *number).take(20).collect();
        let query = Query {
            text: text.clone(),
            with,
            since_unix_ms: Some(days[since]),
            before: Some(before),
        };
        let hits = alice.messenger().search(query, 20).await.unwrap();
        assert_eq!(hits.iter().map(|hit| hit.number).collect::<Vec<_>>(), expected, "{text}");
    }
}

#[tokio::test]
async fn the_words_of_a_removed_message_leave_the_index() {
    use crate::store::rows::table::Table;
    let mut alice = Person::online(&TestDirectory::new(), "alice").await;
    alice.send(&alice, "incriminating evidence").await;
    fill(&alice).await;
    alice.messenger().edit(1, "other evidence".into()).await.unwrap();
    alice.messenger().delete_for_me(1).await.unwrap();
    for note in alice.history(None).await {
        alice.messenger().delete_for_me(note.number).await.unwrap();
    }
    alice.stop().await;
    let bytes =
        alice.open_store().read_now(|view| view.number(Table::Segments, &1_u64.to_be_bytes()));
    assert_eq!(bytes.unwrap(), Some(0));
}
