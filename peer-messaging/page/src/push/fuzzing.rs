//! Entry points for `tests/fuzz`. Each panics if a property is violated, and returns `true` if the
//! input was accepted. None of them sends anything.

use crate::browsers::record::Browser;
use crate::push::encryption::encrypt;
use crate::push::request::{LONGEST_PAUSE, parse_pause};
use crate::push::services::PushServices;

/// Reads a stored browser, and prepares a notification. Only listed services would be called.
#[must_use]
pub fn browser(bytes: &[u8]) -> bool {
    let Ok(browser) = serde_json::from_slice::<Browser>(bytes) else { return false };
    let stored = serde_json::to_vec(&browser).expect("a browser is JSON");
    assert_eq!(serde_json::from_slice::<Browser>(&stored).ok().as_ref(), Some(&browser));
    let Some(push) = browser.push else { return false };
    let services: PushServices = "a.test,*.b.test".parse().expect("the list is valid");
    let Some(url) = services.admit(&push.endpoint.0) else { return false };
    let host = url.as_str().strip_prefix("https://").and_then(|it| it.split('/').next());
    assert!(host.is_some_and(|it| it == "a.test" || it.ends_with(".b.test")), "{url}");
    encrypt(&push.keys, "text").is_some()
}

/// Reads the header `Retry-After` of a push service.
#[must_use]
pub fn pause(text: &str) -> bool {
    parse_pause(text).inspect(|pause| assert!(*pause <= LONGEST_PAUSE)).is_some()
}
