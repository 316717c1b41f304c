//! Exit codes of `telegraph`.

/// Text with every exit code, as shown by `telegraph --help`. The command-line parser also uses 0
/// and 2.
pub const EXIT_CODES: &str = "\
Exit codes:
   0  done
   1  error
   2  wrong usage or settings
   4  not found: no account in this profile, or nobody and nothing of that name
   5  conflict: the name is taken, the profile is in use or somebody else's, or it is too late
   6  wrong password, no session, or something that is not to be trusted
  69  no server available
  75  not finished yet: a message or file is kept and still pending, or may be; `status` tells
  77  not accepted yet: the message is a request, and waits until its recipient accepts you";
/// Any error that has no code of its own.
pub const ERROR: u8 = 1;
/// Wrong usage, or unusable settings.
pub const USAGE: u8 = 2;
/// No account, user or object of that name.
pub(crate) const NOT_FOUND: u8 = 4;
/// The name is taken, the profile is in use, or it is too late.
pub const CONFLICT: u8 = 5;
/// Wrong password, no session, or something that is not to be trusted.
pub const AUTHENTICATION: u8 = 6;
/// No server is available.
pub(crate) const UNAVAILABLE: u8 = 69;
/// Accepted, but not finished yet.
pub const TEMPORARY: u8 = 75;
/// Stopped until the recipient accepts the sender.
pub const NOT_ACCEPTED: u8 = 77;
