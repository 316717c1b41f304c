//! Items of earlier releases, kept so that their programs still compile.

#[doc(hidden)]
#[deprecated(note = "use `ConnectError`, or `ProposeError` for proposals")]
pub type ClientError = crate::error::ConnectError;
