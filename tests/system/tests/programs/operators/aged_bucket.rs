//! A bucket that holds old pieces, or whose listings take as long as a test likes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};

use reqwest::Url;
use telegraph_test_support::{Process, eventually};

use crate::operators::buckets::{response, start_store};
use crate::operators::site::{Kind, Site};

const PLAN: &str = "--backup-url s3://b/p --backup-recipients none --backup-log-every 1s";

#[derive(Default)]
struct Content {
    objects: BTreeMap<String, Vec<u8>>,
    /// Listings wait while this is set.
    is_stalled: bool,
    /// Number of old pieces that listings have returned.
    old_listed: usize,
    deletions: usize,
}

#[derive(Default)]
pub(super) struct Bucket {
    content: Mutex<Content>,
    resumed: Condvar,
}

impl Bucket {
    pub(super) fn at(site: &mut Site) -> Arc<Bucket> {
        let bucket = Arc::new(Bucket::default());
        let served = Arc::clone(&bucket);
        site.store = Some(start_store(move |head, body| served.answer(head, body)));
        bucket
    }

    fn lock(&self) -> MutexGuard<'_, Content> {
        self.content.lock().unwrap()
    }

    fn stall(&self, is_stalled: bool) {
        self.lock().is_stalled = is_stalled;
        self.resumed.notify_all();
    }

    pub(super) fn names(&self, end: &str) -> Vec<String> {
        self.lock().objects.keys().filter(|it| it.ends_with(end)).cloned().collect()
    }

    /// Waits for a piece that holds a word.
    pub(super) fn await_piece(&self, word: &str) {
        let has_word = |bytes: &[u8]| bytes.windows(word.len()).any(|it| it == word.as_bytes());
        eventually(&format!("a piece with {word}"), || {
            let content = self.lock();
            let mut objects = content.objects.iter();
            objects.any(|(name, bytes)| name.ends_with(".piece") && has_word(bytes)).then_some(())
        });
    }

    /// Adds pieces from the year 2001, which end before every backup.
    fn add_old_pieces(&self, count: usize) {
        let folder = self.names(".piece")[0].rsplit_once('/').unwrap().0.to_owned();
        for at in 0..count {
            let time = format!("20010101T{:02}{:02}{:02}Z", at / 3600, at / 60 % 60, at % 60);
            self.lock().objects.insert(format!("{folder}/{time}_T0-I0_T0-I1.piece"), vec![0]);
        }
    }

    fn answer(&self, head: &str, body: Vec<u8>) -> Vec<u8> {
        let url = Url::parse(&format!("http://store{}", head.split(' ').nth(1).unwrap())).unwrap();
        let key = url.path().trim_start_matches("/b/");
        let mut content = self.lock();
        let mut found = String::new();

        if head.starts_with("PUT") {
            content.objects.insert(key.into(), body);
        } else if head.starts_with("POST") {
            content.deletions += 1;
            for part in String::from_utf8(body).unwrap().split("<Key>").skip(1) {
                let key = part.split_once('<').unwrap().0;
                content.objects.remove(key);
                found += &format!("<Deleted><Key>{key}</Key></Deleted>");
            }
            found = format!("<DeleteResult>{found}</DeleteResult>");
        } else if url.query().is_some() {
            found = self.resumed.wait_while(content, |it| it.is_stalled).unwrap().list(&url);
        } else {
            let object = &content.objects[key];
            return response(200, &format!("Content-Length: {}\r\n", object.len()), object);
        }
        response(200, "", found.as_bytes())
    }
}

impl Content {
    fn list(&mut self, url: &Url) -> String {
        let asked = BTreeMap::<_, _>::from_iter(url.query_pairs());
        let [prefix, after] =
            ["prefix", "start-after"].map(|name| asked.get(name).map_or("", |it| it));

        let mut folders = BTreeSet::new();
        let mut rows = String::new();
        for (key, bytes) in self.objects.iter().filter(|(key, _)| key.as_str() > after) {
            let Some(name) = key.strip_prefix(prefix) else { continue };
            if let Some((folder, _)) = name.split_once('/')
                && asked.contains_key("delimiter")
            {
                folders.insert(format!(
                    "<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>"
                ));
                continue;
            }
            self.old_listed += usize::from(key.contains("/log/2001"));
            rows += &format!(
                "<Contents><Key>{key}</Key><Size>{}</Size>\
                 <LastModified>2027-01-01T00:00:00Z</LastModified></Contents>",
                bytes.len()
            );
        }
        format!("<ListBucketResult>{rows}{}</ListBucketResult>", String::from_iter(folders))
    }
}

fn serve(site: &Site, more: &str) -> Process {
    site.serve(0, &format!("{} {PLAN} {more}", site.alone(0, 1)))
}

/// Archives writes until one has a later second than the first backup.
fn archive_some(site: &Site, bucket: &Bucket) {
    site.comes_to("status", 0, "the newest backup in s3://b/p");
    for name in ["alice", "bob", "carol"] {
        site.write("https", name);
        bucket.await_piece(name);
    }
}

#[test]
fn backups_and_restores_list_no_old_pieces_and_retention_deletes_them_in_batches() {
    let site = &mut Site::new(Kind::Host);
    let bucket = Bucket::at(site);
    let node = serve(site, "--backup-every 360d");
    archive_some(site, &bucket);
    bucket.add_old_pieces(2500);

    site.ends("backup --scheduled", 0, "Wrote");
    site.write("https", "dave");
    bucket.await_piece("dave");
    site.ends("dump --backup s3://b/p --latest", 0, r#"["alice","bob","carol","dave"]"#);
    site.ends("backups s3://b/p", 0, "any moment");
    assert_eq!(bucket.lock().old_listed, 0);
    drop(node);

    let _node = serve(site, "--backup-every 360d");
    eventually("the deletion", || bucket.names("_T0-I1.piece").is_empty().then_some(()));
    assert_eq!(bucket.lock().deletions, 3);
    site.ends("dump --backup s3://b/p --latest", 0, "dave");
}

#[test]
fn no_piece_waits_for_a_listing_after_a_start_also_at_a_new_leader() {
    let site = &mut Site::new(Kind::Host);
    let bucket = Bucket::at(site);
    let flags = |nth| format!("{} {PLAN} --backup-every 360d", site.flags(nth, 2));
    let _nodes = [0, 1].map(|nth| site.serve(nth, &flags(nth)));
    site.comes_to("transfer n0", 0, "");
    archive_some(site, &bucket);
    site.ends("backup --scheduled --data-dir n1", 0, "Wrote");

    bucket.stall(true);
    site.comes_to("transfer n1", 0, "");
    site.write("https", "dave");
    bucket.await_piece("dave");
    site.ends("status --data-dir n1", 0, "how much it lacks is not known");

    bucket.stall(false);
    site.comes_to("status --data-dir n1", 0, "it lacks the last 0 s");
    site.ends("dump --backup s3://b/p --latest", 0, r#"["alice","bob","carol","dave"]"#);
    assert_eq!(bucket.names("/closed"), [""; 0]);
}

#[test]
fn a_set_back_is_noticed_if_writes_overtake_the_archive_during_the_first_listing() {
    let site = &mut Site::new(Kind::Host);
    let bucket = Bucket::at(site);
    // Without pieces, only the positions of the backups can show it.
    let plan = "--backup-url s3://b/p --backup-recipients none --backup-every 360d";
    let flags = format!("{} {plan}", site.alone(0, 1));
    let mut node = site.serve(0, &flags);
    site.write("https", "alice");
    node.terminate();
    let mut copy = telegraph_test_support::clean_command("cp");
    assert!(
        copy.arg("-a").args(["n0", "copy"].map(|it| site.path(it))).status().unwrap().success()
    );

    let node = site.serve(0, &flags);
    for name in ["lost", "gone", "away", "missed"] {
        site.write("https", name);
    }
    site.ends("backup --scheduled", 0, "Wrote");
    site.lose(0, node);
    std::fs::rename(site.path("copy"), site.path("n0")).unwrap();

    bucket.stall(true);
    let _node = site.serve(0, &flags);
    for at in 0..8 {
        site.write("https", &format!("new{at}"));
    }
    bucket.stall(false);
    site.comes_to("status", 0, "because its data was set back");
    site.ends("backup --scheduled", 0, "Wrote");
    site.ends("backups s3://b/p --try-restore", 1, "has two pasts");
}
