//! The shared credentials file of AWS.

pub(crate) fn run(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_ok_and(raft_core_ops::backup::fuzzing::credentials)
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let profiles = "[default]\r\naws_access_key_id = a\r\n[ other ] # note\naws_access_key_id=b";
    vec![profiles.into(), "AWS_SESSION_TOKEN=\"a==\"".into()]
}
