//! Members in the syntax of the command line: `1=a.example:7000/a.example:8000`.

use std::str::FromStr;

use raft_core_ops::internal::cli::assembly::{RAFT_PORT, REST_PORT};

/// Member of the static list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MemberFlag(pub(crate) raft_core::membership::Member);

impl FromStr for MemberFlag {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = |what: &str| format!("{text:?} {what}: write ID=HOST:PORT/HOST:PORT");
        let (id, addresses) = text.split_once('=').ok_or_else(|| wrong("has no id"))?;
        let id = id.trim().parse().ok().filter(|id| *id != 0);
        let id = id.ok_or_else(|| wrong("has an id that is not a number above 0"))?;
        // The slashes of a scheme separate nothing.
        let at = addresses.replace("://", "   ").find('/');
        let (raft, rest) = addresses.split_at(at.ok_or_else(|| wrong("has no REST address"))?);
        let complete = |part: &str, port| {
            // A whole address keeps its spelling, which running managers compare.
            let is_whole = |text: &str| {
                let parts = text.rsplit_once(':').map(|(host, port)| (host, port.parse()));
                matches!(parts, Some((host, Ok(1_u16..))) if !host.is_empty())
                    && !text.contains('/')
            };
            let forms = [part.trim().to_owned(), raft_core_base::input::address(part, port)];
            let whole = forms.into_iter().find(|form| is_whole(form));
            whole.ok_or_else(|| wrong(&format!("names {part:?}, which is not host:port")))
        };
        let (address, service_address) =
            (complete(raft, RAFT_PORT)?, complete(&rest[1..], REST_PORT)?);
        Ok(Self(raft_core::membership::Member {
            id,
            address,
            service_address,
            ..raft_core::membership::Member::default()
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_an_id_and_two_addresses() {
        let MemberFlag(member) = "2=b.example:7000/[::1]:8000".parse().unwrap();
        assert_eq!((member.id, member.address.as_str()), (2, "b.example:7000"));
        assert_eq!(member.service_address, "[::1]:8000");
        assert_eq!(" 2 = b.example/https://[::1]/".parse(), Ok(MemberFlag(member)));
    }

    #[test]
    fn what_is_missing_is_said() {
        for (text, what) in [
            ("a:1/a:2", "no id"),
            ("0=a:1/a:2", "above 0"),
            ("1=a:1", "no REST address"),
            ("1=a:b/a:2", "\"a:b\""),
            ("1=7001/8001", "\"7001\""),
            ("1=a:1/:2", "\":2\""),
            ("1=a:1/a:0", "\"a:0\""),
        ] {
            let error = text.parse::<MemberFlag>().unwrap_err();
            assert!(error.contains(what), "{text}: {error}");
        }
    }
}
