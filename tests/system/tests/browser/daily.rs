//! Upright pictures, reactions, the emoji search, audio and video, and quitting.

use std::fs;

use telegraph_service::testing::text;
use telegraph_system_tests::site::Site;
use telegraph_test_support::comes_true;

use super::browser::Browser;

/// Start of a JPEG whose Exif data turns it by a quarter.
const TURNED: &[u8] = b"\xff\xd8\xff\xe1\0\x22Exif\0\0MM\0*\0\0\0\x08\
    \0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0";
/// Start of a WAV file with 8,000 samples of one byte.
const WAVE: &[u8] =
    b"RIFF\x64\x1f\0\0WAVEfmt \x10\0\0\0\x01\0\x01\0\x40\x1f\0\0\x40\x1f\0\0\x01\0\x08\0\
    data\x40\x1f\0\0";

#[test]
#[ignore = "needs Chromium: faces.sh"]
fn media_show_in_place_and_quitting_warns_of_undelivered_messages() {
    let site = Site::with_contacts();
    let (mut bob, mut program) = (site.online("bob"), site.web("alice"));
    let page = Browser::open(&mut program);
    page.click("[data-do=refuse]", "").see("#text", "");
    let made = |script| serde_json::from_value::<Vec<u8>>(page.eval(script)).unwrap();
    let offer = |name, bytes: &[u8]| {
        site.ok("bob", &["files", "send", "alice", text(&site.file(name, bytes))])
    };
    offer("upright.jpg", &[TURNED, &made(include_str!("photo.js"))[2..]].concat());
    page.until(
        "$('#m1 img').naturalWidth && $('#m1 img').width == 200 && $('#m1 img').height == 320",
    );
    assert_eq!(site.history("alice", "bob", "height"), [1600]);
    page.say("Dinner on Sunday at 7?").see("#m2 .delivered", "");
    site.ok("bob", &["react", "2", "❤️"]);
    page.until(
        "$('.reaction').getBoundingClientRect().bottom > $('#b2').getBoundingClientRect().bottom",
    );
    page.check_looks("upright").dialog("emoji");
    for (word, emoji) in
        [("happy", "😀"), ("thanks", "🙏"), ("yes", "👍"), ("love", "❤️"), ("lol", "😂")]
    {
        page.keys("<ctrl>a").keys("qq").see("#emoji-grid .empty", "");
        page.keys("<ctrl>a").keys(word).see("#emoji-grid:not(:has(:nth-child(100)))", emoji);
    }
    page.keys("<esc>");

    offer("clip.webm", &made(include_str!("video.js")));
    page.see("#m3", "Accept").gone(".player").press("Accept").click("#m3 button", "Play");
    page.until("(window.video = $('video')).currentTime > 0 && video.videoWidth == 320");
    offer("voice.wav", &[WAVE, &[128; 8000]].concat());
    page.press("Accept").click("#m4 button", "Play").until("$('audio').currentTime > 0");
    page.until("$('video') === video && video.currentTime > 0").check_looks("players");
    offer("page.mp4", b"<script>alert(1)</script>");
    page.press("Accept").click("#m5 button", "Play").see("#m5", "cannot play");
    site.ok("bob", &["delete", "3", "--for-both"]);
    page.gone("video").choose("#files", text(&site.root.path().join("clip.webm")));
    page.see("#video-warning", "location").check("video-warning").keys("<esc>");

    bob.kill();
    page.say("Later").see("#m6", "Later").dialog("account").press("Quit Telegraph");
    page.see("dialog", "1 message to bob is not delivered").check("quit").press("Stay online");
    page.dialog("account").press("Quit Telegraph").press("Quit anyway");
    assert!(comes_true(|| program.ended().is_some_and(|it| it.success())));
    assert!(fs::read_to_string(site.system.log("alice")).unwrap().contains("1 message waiting"));
}
