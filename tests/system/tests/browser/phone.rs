//! A person who has only a phone, behind Caddy.

use std::net::Ipv4Addr;

use telegraph_service::testing::{free_port, text};
use telegraph_system_tests::push::PushService;
use telegraph_system_tests::remote::Host;
use telegraph_system_tests::site::{Site, password};

use super::proxies::caddy;
use super::remote::{open, site, unlock, write};

/// A PNG of noise, which no compression makes small.
const PHOTO: &str = "{
    const canvas = new OffscreenCanvas(1000, 600), pen = canvas.getContext('2d');
    const noise = pen.createImageData(1000, 200);
    noise.data.forEach((_, at) => noise.data[at] = Math.random() * 256);
    pen.fillStyle = 'teal';
    pen.fillRect(0, 0, 1000, 600);
    pen.putImageData(noise, 0, 200);
    return [...new Uint8Array(await (await canvas.convertToBlob()).arrayBuffer())];
}";

#[test]
#[ignore = "needs Chromium and Caddy: faces.sh"]
fn a_phone_alone_gets_from_a_link_to_an_answered_message() {
    let site = Site::at(Ipv4Addr::LOCALHOST, 1, &["bob"]);
    let port = free_port();
    let service = PushService::start();
    let services = format!("--push-services=http://{}", service.address);
    let host = Host::start_with(&site, &format!("https://localhost:{port}"), &[&services]);
    let _bob = site.online("bob");
    let proxy = caddy(&host, port);
    let link = host.enrolment_link();
    let password = password("alice");

    let phone = open(&site, "phone", &link);
    phone.see("#pair [name=username]", "").reload();
    phone.see("#pair", "can read your messages").check("phone-enrol").fill(&[&password, &password]);
    let code = phone.text("#code");
    phone.reload();
    phone.see("#code", &code).check("phone-code").tap("[name=group]");
    phone.fill(&[code.rsplit('-').next().unwrap()]);
    // Chromium would subscribe at its maker's service, so the offer is declined.
    phone.see("#push-offer", "ring").see("#list", "bob").check("phone-offer").press("No, thanks");
    phone.gone("#push-offer").click("#list [data-whom=bob]", "");
    write(&phone, "Please bring:\nbread").see(".message:has(.delivered)", "bread");
    site.ok("bob", &["accept", "alice"]);
    assert_eq!(site.history("bob", "alice", "text"), ["Please bring:\nbread"]);
    site.ok("bob", &["send", "alice", "And a pineapple?", "--wait=read"]);
    phone.see(".message", "pineapple").check("phone-answered");

    // The used link still leads to the page.
    phone.go("about:blank");
    phone.go(&link);
    phone
        .dialog("search")
        .keys("pineapple")
        .see("#hits .entry", "pineapple")
        .eval("history.back()");
    phone.dialog("settings").check("phone-settings").tap("dialog [data-do=close]");
    phone.dialog("account").click("#another summary", "").check("phone-account");
    phone
        .click("[name=browser]", "")
        .fill(&["laptop", &password])
        .see(".qr", "")
        .check("phone-link");
    let laptop = open(&site, "laptop", &phone.text("#invitation code"));
    laptop.see("[name=password]:focus", "").fill(&[&password]).see(".message", "pineapple");

    let new = "another password";
    phone.tap("dialog [data-do=close]").dialog("account").click("#passwd summary", "");
    phone.click("[name=old]", "").fill(&[&password, new, new]).see("#unlock", "is changed");
    laptop.see("#unlock", "");
    phone.fill(&[&password]).see(".outcome.bad", "new link: 19").check("phone-wrong").fill(&[new]);
    phone.dialog("account").click("summary", "first browser").check("phone-revoke");
    phone
        .click("label", "those that it paired: laptop")
        .click("[name=password]", "")
        .fill(&[new])
        .see("#pair", "");
    laptop.see("#pair", "");

    let log = proxy.log();
    let urls =
        Vec::from_iter(log.split(r#""uri":""#).skip(1).filter_map(|it| it.split('"').next()));
    assert!(urls.contains(&"/api/dialog/hits"));
    assert!(!urls.iter().any(|it| it.contains('?') || it.contains("bob")), "{urls:?}");
}

#[test]
#[ignore = "needs Chromium and Caddy: faces.sh"]
fn a_phone_gets_previews_and_small_files_and_its_lock_tells_the_truth() {
    let site = site("en");
    let port = free_port();
    let mut host = Host::start(&site, &format!("https://localhost:{port}"));
    let mut bob = site.online("bob");
    let _proxy = caddy(&host, port);
    let phone = open(&site, "phone", &host.link("phone"));
    let photo: Vec<u8> = serde_json::from_value(unlock(&phone).eval(PHOTO)).unwrap();
    let offer = |name, bytes: &[u8]| {
        site.ok("bob", &["files", "send", "alice", text(&site.file(name, bytes))])
    };
    offer("voice.ogg", b"sound");
    phone.see("#m1 [data-do=play]", "");
    offer("cut.png", &photo[..photo.len() / 2]);
    phone.see("#m2 .complete [data-do=save]", "").gone("#m2 img");
    // A GIF of 30,000 by 30,000 pixels.
    offer("huge.gif", b"GIF89a0u0u\x80\0\0aaabbb,\0\0\0\x000u0u\0\x02\x02D\x01\0;");
    phone.see("#m3 .complete [data-do=save]", "").gone("#m3 img");
    offer("photo.png", &photo);
    phone.until("$('#m4 img').naturalWidth == 576").tap("#m4 img");
    phone.until("$('#large').naturalWidth == 1000").eval("history.back()");
    phone.gone("dialog").until("history.state").see("#text", "");

    // The phone locks within the conversation, as after its idle time.
    phone.eval("dispatchEvent(new Event('unattended'))");
    phone.see("#status", "still arrive");
    site.ok("bob", &["send", "alice", "May I borrow the car?"]);
    host.program.kill();
    phone.gone("#status");
    host.restart();
    phone.see("#status", "offline until").check("phone-offline").fill(&[&password("alice")]);
    phone.see("#list", "borrow").check("phone-unread").gone("#text");
    assert_eq!(site.history("alice", "bob", "stage")[4], "unread");

    offer("large.bin", &vec![0; (8 << 20) + 1]);
    bob.terminate();
    assert!(bob.log().contains("have not fetched yet: 1."), "{}", bob.log());
    phone
        .click("#list [data-whom=bob]", "")
        .see("#m6 button", "Accept")
        .see("#heading", "last seen");
    phone.until("$$('#heading small').every((it) => it.scrollWidth <= it.clientWidth)");
    phone.until("$('#m4 img').naturalWidth").check("phone-files");
}
