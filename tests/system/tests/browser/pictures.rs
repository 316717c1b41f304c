//! Pictures in the page: sent, fetched and enlarged.

use std::fs;
use std::path::PathBuf;

use telegraph_service::testing::text;
use telegraph_system_tests::site::Site;
use telegraph_test_support::comes_true;

use super::browser::Browser;

/// 40° 25′ 3″ as three rationals.
const LATITUDE: [u8; 24] = *b"\0\0\0\x28\0\0\0\x01\0\0\0\x19\0\0\0\x01\0\0\0\x03\0\0\0\x01";

/// Returns a JPEG whose Exif data has one directory, which leads to another with the latitude.
fn photo(page: &Browser) -> Vec<u8> {
    let plain: Vec<u8> = serde_json::from_value(page.eval(include_str!("photo.js"))).unwrap();
    [
        b"\xff\xd8\xff\xe1\0\x4cExif\0\0MM\0*\0\0\0\x08".as_slice(),
        b"\0\x01\x88\x25\0\x04\0\0\0\x01\0\0\0\x1a\0\0\0\0",
        b"\0\x01\0\x02\0\x05\0\0\0\x03\0\0\0\x2c\0\0\0\0",
        &LATITUDE,
        &plain[2..],
    ]
    .concat()
}

/// Returns the file of bob's message, once the page has fetched it unasked.
fn received(site: &Site, number: usize) -> Vec<u8> {
    let transfer = || site.history("bob", "alice", "transfer").get(number - 1).cloned();
    assert!(comes_true(|| transfer().is_some_and(|it| it["stored"] == true)));
    let path = site.root.path().join(format!("received-{number}"));
    site.ok("bob", &["files", "save", &number.to_string(), text(&path)]);
    fs::read(path).unwrap()
}

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn photos_lose_their_location_appear_by_themselves_and_enlarge() {
    Site::in_both_languages(|site| {
        let (_bob, mut program) = (site.online("bob"), site.web("alice"));
        let page = Browser::open(&mut program);
        let photo = photo(page.click("[data-do=refuse]", "").see("#text", ""));
        let file = site.file("hills.jpg", &photo);
        let attach = |file| {
            page.gone("dialog").eval("$('#files').value = ''");
            page.choose("#files", text(file)).see("[name=caption]:focus", "")
        };
        attach(&file).until("$('#chosen img').naturalWidth == 1600").keys("From <the> top");
        page.see("dialog", site.word("location", "ubicación")).check_looks("preview").keys("\n");
        let cleaned = received(site, 1);
        assert!(!cleaned.windows(LATITUDE.len()).any(|it| it == LATITUDE));
        assert!(cleaned.ends_with(&photo[photo.len() / 2..]), "the pixels are as they were");
        assert_eq!(site.history("bob", "alice", "text"), ["From <the> top"]);

        // A photo that cannot be cleaned holds up no other, and goes only on request.
        let damaged = site.file("cut.jpg", &photo[..70]);
        let both = PathBuf::from(format!("{}\n{}", text(&damaged), text(&file)));
        attach(&both)
            .keys("\n")
            .see(".outcome.bad", "cut.jpg")
            .until("$$('#chosen li').length == 1");
        assert!(received(site, 2) == cleaned);
        page.keys("<esc>");
        attach(&file).click("[name=keeps_location]", "").click("dialog .primary", "");
        assert!(received(site, 3) == photo);
        assert_eq!(site.history("alice", "bob", "text").len(), 3);

        let offer = || site.ok("bob", &["files", "send", "alice", text(&file), "--caption=Mine"]);
        offer();
        page.until("$('#m4 img').naturalWidth == 1600").check_looks("picture").dialog("enlarge");
        page.until("$('#large').naturalWidth == 1600 && $('#large').width > 900");
        page.check_looks("enlarged").click("dialog [data-do=save]", "");
        assert!(fs::read(page.downloaded("hills.jpg")).unwrap() == photo);
        site.ok("bob", &["delete", "4", "--for-both"]);
        page.gone("dialog").gone("#m4 img");

        page.dialog("settings").click("[name=pictures]", "").click("dialog .primary", "");
        let saved = || fs::read_to_string(site.system.profile("alice").join("config.toml"));
        assert!(comes_true(|| saved().is_ok_and(|it| it == "pictures = false\n")));
        page.gone("dialog");
        offer();
        site.ok("bob", &["send", "alice", "See it?", "--wait=read"]);
        page.click("#m5 button", site.word("Accept", "Aceptar")).until("$('#m5 img').naturalWidth");
    });
}
