//! A member invites a friend with what the operator has given them.

use telegraph_proto::admin::{Invitation, InviteRequest};
use telegraph_service::RegistrationPolicy;
use telegraph_service::internal::admin;

use crate::harness::Site;
use crate::program::{code, person};

async fn from_operator(site: &Site) -> Invitation {
    let mut operator = admin::connect(&site.data_dir(1)).await.unwrap();
    let request = InviteRequest { lifetime_ms: 3_600_000, reason: String::new() };
    operator.invite(request).await.unwrap().into_inner()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operators_link_is_taken_and_a_wrong_code_is_noticed_without_using_one_up() {
    let mut site = Site::new();
    site.config().registration = RegistrationPolicy::Invite;
    let manager = site.manager().await;
    manager.wait_until_ready().await;
    let alice = person(&site, "alice");
    let used = from_operator(&site).await;
    alice.ok(&format!("register alice --invitation {}", used.code));

    let (other, other_manager) = Site::running().await;
    other_manager.wait_until_ready().await;
    let foreign = from_operator(&other).await;
    let open = from_operator(&site).await;
    let first_digit = if open.code.starts_with('0') { '1' } else { '0' };
    let mistyped = format!("{first_digit}{}", &open.code[1..]);
    for (given, expected) in [
        (&*mistyped, "error-unknown-code"),
        (&used.link, "error-unknown-code"),
        (&open.code[1..], "error-not-a-code"),
        (&open.link[..open.link.len() - 1], "error-invitation-damaged"),
        (&foreign.link, "error-code-foreign"),
    ] {
        assert_eq!(alice.error(&format!("invite --invitation {given}")), expected, "{given}");
    }

    let link = alice.ok(&format!("invite --invitation {}", open.link))["link"].take();
    assert_eq!(alice.ok(&format!("invite --invitation {}", open.code))["link"], link);
    let bob = person(&site, "bob");
    let joined = bob.does(&["register", "bob", "--invitation", link.as_str().unwrap()]);
    assert_eq!(code(&joined), 0, "{joined:?}");
    assert_eq!(bob.ok("contacts")["contacts"][0]["username"], "alice");
}
