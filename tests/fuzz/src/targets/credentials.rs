//! The shared credentials file of AWS, or a file with keys of age.

use raft_core_ops::internal::backup::fuzzing;

/// A key from `age-keygen`, which only tests use.
const PRIVATE: &str = "AGE-SECRET-KEY-18VC77GG9KHJK62960W828FKUWNA4T5W4NUC7GW9PRE0SYTXJP7WSMLWV3T";

pub(crate) fn run(bytes: &[u8]) -> bool {
    fuzzing::keys(bytes) | str::from_utf8(bytes).is_ok_and(fuzzing::credentials)
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let profiles = "[default]\r\naws_access_key_id = a\r\n[ other ] # note\naws_access_key_id=b";
    let identity = format!("# created: 2027\r\n# public key: age1 {PRIVATE}\n");
    vec![identity.into(), profiles.into(), "AWS_SESSION_TOKEN=\"a==\"".into()]
}
