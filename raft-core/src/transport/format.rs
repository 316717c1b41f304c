//! The format in which nodes send entries and snapshots, and the check that a peer can read it.
//!
//! This is the format of the envelope, which changes with this crate. The content has a separate
//! version, which changes with the application (`proposals/proposer.rs` holds back versions that
//! are too new).

use crate::error::CallerRejected;

/// Format in which this node sends entries and snapshots, and the only one that it reads.
pub(crate) const FORMAT: u32 = 1;

/// Rejects a node that cannot read this node's format. As a member it could only reject or misread
/// all that it receives. Nodes that state no formats are accepted, because they do not request
/// entries.
pub(crate) fn check_reader(oldest: u32, newest: u32) -> Result<(), CallerRejected> {
    match newest == 0 || (oldest..=newest).contains(&FORMAT) {
        true => Ok(()),
        false => Err(CallerRejected::Formats { oldest, newest, sent: FORMAT }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_reads_only_other_formats_is_refused() {
        for (oldest, newest) in [(0, 0), (0, 1), (1, 1), (1, 7), (0, u32::MAX)] {
            assert_eq!(check_reader(oldest, newest), Ok(()), "{oldest} to {newest}");
        }
        for (oldest, newest) in [(2, 2), (2, u32::MAX), (2, 1), (u32::MAX, u32::MAX)] {
            let refused = check_reader(oldest, newest).unwrap_err();
            assert_eq!(refused, CallerRejected::Formats { oldest, newest, sent: 1 });
        }
    }
}
