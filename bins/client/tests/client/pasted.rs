//! All that people pass to each other, in the forms in which mail and chat deliver it.

use peer_messaging::link::ContactLink;
use peer_messaging::{AccountKey, RecoveryCode, SafetyNumber};
use telegraph_interface::commands::invitation::is_link;
use telegraph_sdk::{Client, Options, Trust};

use crate::harness::{Site, name};

fn forms(text: &str) -> Vec<String> {
    let characters = Vec::from_iter(text.chars());
    let lines = Vec::from_iter(characters.chunks(13).map(String::from_iter));
    let breaks = ["", " ", "\r\n", "\n> > ", "\n&gt; ", "\u{200b}", "\u{ad}", "\u{fe0f}", "%0A"];
    let others = [
        format!("\u{feff}<{text}>."),
        format!("Here it is: “{text}”, see you"),
        format!("`{text}`"),
        format!("{text}&clid=xyz"),
        text.to_uppercase(),
        text.replace('&', "&amp;").replace('-', "–").replace(' ', "&nbsp;"),
        text.replace('=', "%3D").replace(':', "%3a").replace('?', "%3F").replace(' ', "%20"),
    ];
    breaks.map(|it| lines.join(it)).into_iter().chain(others).collect()
}

#[test]
fn each_value_is_found_in_each_form_unless_it_is_cut_short() {
    let keys = [(); 2].map(|()| AccountKey::generate().unwrap().public_key());
    let link = ContactLink { username: name("a.b_c"), public_key: keys[0], cluster_id: [7; 16] };
    let number = SafetyNumber::new(keys.map(|it| it.account_id()));
    let (recovery, code) = (RecoveryCode::generate().unwrap().to_string(), "c0de".repeat(8));
    let check = |text: &str, is_read: &dyn Fn(&str) -> bool| {
        forms(text).iter().for_each(|it| assert!(is_read(it), "{it}"));
        let cut = &text[..text.floor_char_boundary(text.len() - 1)];
        forms(cut).iter().for_each(|it| assert!(!is_read(it), "{it}"));
    };
    check(&link.to_string(), &|it| is_link(it) && it.parse() == Ok(link.clone()));
    check(&number.digits(), &|it| number.matches(it));
    check(&number.emoji(), &|it| number.matches(it));
    check(&recovery, &|it| RecoveryCode::parse(it).is_ok_and(|it| it.to_string() == recovery));
    check(&code, &|it| !is_link(it) && raft_core_base::input::hex_code(it) == Some(code.clone()));
    check(&["1f"; 32].join(":"), &|it| raft_core_base::input::fingerprint(it) == Some([0x1f; 32]));
    assert!(!number.matches(&format!("mine {}, yours {}", "1".repeat(60), number.digits())));
    let other = SafetyNumber::new([keys[0].account_id(); 2]);
    let both = format!("{} {}", number.digits(), number.emoji());
    assert!(number.matches(&format!("{both}, you wrote: {both}")));
    for theirs in [other.digits(), other.emoji()] {
        for quoted in [&number.digits(), &number.emoji(), &both] {
            assert!(!number.matches(&format!("{theirs}, you wrote: {quoted}")));
        }
    }
    let newer = ContactLink { public_key: keys[1], ..link.clone() };
    assert!(format!("> {link}\n{newer}").parse::<ContactLink>().is_err());
    assert_eq!(format!("> {link}\n{link}").parse(), Ok(link));
    assert!(is_link(&format!("telegraph:bob?cluster={code}&key={code}{code}")));
    assert_eq!(raft_core_base::input::name("@\u{2068}bob\u{2069}"), "bob");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_authority_is_read_from_a_quoted_mail() {
    let (site, _manager) = Site::running().await;
    let mail = format!("You wrote:\n{}", String::from_utf8_lossy(site.authority.ca_pem()));
    let trust = Some(Trust::Authority(mail.replace('\n', "\r\n> ").into()));
    let client = Client::open(Options { trust, ..site.options("alice") }).unwrap();
    assert_eq!(client.managers().cluster().await.unwrap().voters, 1);
}

#[test]
fn an_authority_that_was_copied_badly_is_named_with_the_remedy() {
    let whole = String::from_utf8_lossy(Site::new().authority.ca_pem()).into_owned();
    for damaged in [&whole[..100], &whole.replace('\n', " ")] {
        let said = Trust::of_file("my.pem".as_ref(), damaged.into()).unwrap_err().to_string();
        assert!(said.contains("my.pem") && said.ends_with("copy it again"), "{said}");
    }
}
