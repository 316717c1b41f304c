//! Links to a cluster, with or without a person who invites.

use std::fmt;
use std::str::FromStr;

use peer_messaging::link::ContactLink;
use prost::Message as _;
use raft_core_base::input::Host;
use raft_core_base::input::pasted::Pasted;
use telegraph_proto::account::{PublicKey, Username};
use telegraph_proto::invitation::{Fields, MAX_ENTRIES, frame};
use telegraph_proto::rest::Secret;

/// The letters of the prefix.
const MARK: &str = "TELEGRAPHINVITE";
/// Maximum length of an address or a code in bytes: a DNS name with a port.
const MAX_ENTRY_BYTES: usize = 259;
/// Number of places in a text at which a link is looked for.
const MAX_PLACES: usize = 8;

/// Link that leads a newcomer to the managers, and to the person who invites.
///
/// `Display` gives its text, which includes the operator's code. `FromStr` finds it in a pasted
/// text: in any case, broken into lines, quoted, or between other words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Invitation(pub(super) ClusterLink);

/// Any link that leads to the managers: an [`Invitation`], or an operator's link, which names no
/// person. It is written and read in the same way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterLink {
    pub(super) cluster_id: [u8; 16],
    pub(super) inviter: Option<ContactLink>,
    pub(super) managers: Vec<String>,
    /// Fingerprints of the authorities. There are two while the authority is changed.
    pub(super) fingerprints: Vec<[u8; 32]>,
    /// Number of managers. One of them can have several of the addresses.
    pub(super) voters: u32,
    pub(super) code: Option<Secret>,
    /// Lowest version of the roster; 0 if the inviter has none.
    pub(super) roster_version: u64,
}

/// Error of a text without a whole invitation link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the invitation link is incomplete or damaged: copy all of it again")]
#[non_exhaustive]
pub struct NotAnInvitation;

impl Invitation {
    /// Returns name and key of the person who invites, as far as the link's source is trusted.
    pub fn inviter(&self) -> &ContactLink {
        self.0.inviter().expect("an invitation is made only of a link with an inviter")
    }

    /// See [`ClusterLink::managers`].
    pub fn managers(&self) -> &[String] {
        self.0.managers()
    }

    /// See [`ClusterLink::code`].
    pub fn code(&self) -> Option<&Secret> {
        self.0.code()
    }
}

impl ClusterLink {
    /// Returns the person who invites, or `None` for an operator's link.
    pub fn inviter(&self) -> Option<&ContactLink> {
        self.inviter.as_ref()
    }

    /// Returns the link as a person's invitation, or `None` for an operator's link.
    pub fn invitation(&self) -> Option<Invitation> {
        self.inviter.is_some().then(|| Invitation(self.clone()))
    }

    /// Returns one to eight addresses of managers, `host:port`.
    pub fn managers(&self) -> &[String] {
        &self.managers
    }

    /// Returns the operator's code, if the link has one.
    pub fn code(&self) -> Option<&Secret> {
        self.code.as_ref()
    }

    /// Reads the link at the start of `symbols`.
    fn read(symbols: &str) -> Option<Self> {
        Self::check(Fields::read(symbols)?)
    }

    fn check(fields: Fields) -> Option<Self> {
        let Fields {
            username,
            public_key,
            cluster_id,
            managers,
            fingerprints,
            voters,
            code,
            roster_version,
        } = fields;
        let counts = [managers.len(), fingerprints.len()];
        let is_sound = counts.iter().all(|it| (1..=MAX_ENTRIES).contains(it))
            && managers.iter().all(|it| is_address(it))
            && code.as_ref().is_none_or(|it| it.len() <= MAX_ENTRY_BYTES);
        let cluster_id = cluster_id.try_into().ok()?;
        let inviter = match username.is_empty() && public_key.is_empty() {
            true => None,
            false => Some(ContactLink {
                username: Username::parse(&username).ok()?,
                public_key: PublicKey::from_slice(&public_key).ok()?,
                cluster_id,
            }),
        };
        let fingerprints =
            fingerprints.into_iter().map(|it| it.try_into().ok()).collect::<Option<_>>()?;
        is_sound.then_some(Self {
            cluster_id,
            inviter,
            managers,
            fingerprints,
            voters,
            code: code.map(Secret),
            roster_version,
        })
    }

    fn fields(&self) -> Fields {
        Fields {
            username: self.inviter().map(|it| it.username.to_string()).unwrap_or_default(),
            public_key: self.inviter().map_or(Vec::new(), |it| it.public_key.as_bytes().into()),
            cluster_id: self.cluster_id.to_vec(),
            managers: self.managers.clone(),
            fingerprints: self.fingerprints.iter().map(Vec::from).collect(),
            voters: self.voters,
            roster_version: self.roster_version,
            code: self.code.clone().map(|it| it.0),
        }
    }
}

impl From<Invitation> for ClusterLink {
    fn from(invitation: Invitation) -> Self {
        invitation.0
    }
}

impl fmt::Display for Invitation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for Invitation {
    type Err = NotAnInvitation;

    fn from_str(text: &str) -> Result<Self, NotAnInvitation> {
        text.parse::<ClusterLink>()?.invitation().ok_or(NotAnInvitation)
    }
}

impl fmt::Display for ClusterLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&frame(&self.fields().encode_to_vec()))
    }
}

impl FromStr for ClusterLink {
    type Err = NotAnInvitation;

    fn from_str(text: &str) -> Result<Self, NotAnInvitation> {
        let symbols = Pasted::new(text).symbols().to_ascii_uppercase();
        let marked = symbols.match_indices(MARK).map(|(at, _)| at + MARK.len());
        // A double click selects a link without its prefix.
        let places = marked.take(MAX_PLACES).chain([0]);
        let mut links = places.filter_map(|at| Self::read(&symbols[at..]));
        // Of two different links, either may be an outdated quotation.
        links.next().filter(|first| links.all(|it| it == *first)).ok_or(NotAnInvitation)
    }
}

/// Returns `true` for exactly `host:port`, which is harmless to show.
pub(super) fn is_address(text: &str) -> bool {
    let is_exact = |host: Host| host.port.is_some_and(|it| it > 0 && host.address(it) == text);
    text.len() <= MAX_ENTRY_BYTES && Host::parse(text).is_some_and(is_exact)
}

#[cfg(test)]
mod tests {
    use telegraph_proto::invitation::PREFIX;

    use super::*;

    /// Links are kept in mails: this text must always be read.
    const GOLDEN: &str = include_str!("../../../../golden/invitation.txt").trim_ascii();

    fn invitation() -> ClusterLink {
        let key = ed25519_dalek::SigningKey::from_bytes(&[0; 32]).verifying_key();
        ClusterLink {
            roster_version: 0,
            cluster_id: [0xc1; 16],
            inviter: Some(ContactLink {
                username: "alice".parse().unwrap(),
                public_key: PublicKey::from_slice(key.as_bytes()).unwrap(),
                cluster_id: [0xc1; 16],
            }),
            managers: vec!["chat.example.org:8000".into(), "[2001:db8::1]:443".into()],
            fingerprints: vec![[0xf1; 32]],
            voters: 3,
            code: Some(Secret("0123456789abcdef".repeat(2))),
        }
    }

    #[test]
    fn the_golden_link_is_written_and_read_and_its_code_is_not_logged() {
        assert_eq!(invitation().to_string(), GOLDEN);
        assert_eq!(GOLDEN.parse(), Ok(invitation()));
        assert!(!format!("{:?}", invitation()).contains("0123456789"));
    }

    #[test]
    fn a_link_is_found_as_people_paste_it() {
        let lines = Vec::from_iter(GOLDEN.as_bytes().chunks(13).map(String::from_utf8_lossy));
        let breaks = [" ", "\r\n", "\n> > ", "=\n", "-\n", "│\n│", "\u{200b}", "\u{ad}", "%0A"];
        let others = [
            format!("\u{feff} <{GOLDEN}>.\n"),
            format!("“{GOLDEN}”"),
            format!("[join me]({GOLDEN}/?source=chat)"),
            format!("From `telegraph invite`, 100% mine: telegraph web {GOLDEN} see you"),
            format!("{}… {GOLDEN}", &GOLDEN[..60]),
            format!("https://{GOLDEN}"),
            GOLDEN.repeat(2),
            GOLDEN.to_uppercase(),
            GOLDEN.replace(':', "://"),
            GOLDEN.replace(':', "%3A").replace('/', "%2f"),
            GOLDEN.replace(PREFIX, ""),
        ];
        for text in breaks.map(|it| lines.join(it)).into_iter().chain(others) {
            assert_eq!(text.parse(), Ok(invitation()), "{text}");
        }
    }

    #[test]
    fn every_cut_and_every_lost_or_changed_character_is_noticed() {
        for at in PREFIX.len()..GOLDEN.len() {
            let (start, rest) = (&GOLDEN[..at], &GOLDEN[at + 1..]);
            let other = if &GOLDEN[at..=at] == "a" { 'b' } else { 'a' };
            for text in [start.into(), format!("{start}{rest}"), format!("{start}{other}{rest}")] {
                assert_eq!(text.parse::<Invitation>(), Err(NotAnInvitation), "{text}");
            }
        }
    }

    #[test]
    fn two_different_links_are_refused() {
        let other = ClusterLink { voters: 5, ..invitation() };
        assert_eq!(format!("> {GOLDEN}\n{other}").parse::<Invitation>(), Err(NotAnInvitation));
    }

    #[test]
    fn fields_of_a_later_version_are_ignored() {
        let (number, text) = (vec![14 << 3, 5], vec![(15 << 3) | 2, 2, b'h', b'i']);
        let fields = [number, invitation().fields().encode_to_vec(), text].concat();
        assert_eq!(frame(&fields).parse(), Ok(invitation()));
    }

    #[test]
    fn a_right_checksum_does_not_excuse_wrong_fields() {
        let changes: [fn(&mut Fields); 8] = [
            |it| it.managers.clear(),
            |it| it.managers = vec!["a:1".into(); MAX_ENTRIES + 1],
            |it| it.managers[0] = "a:1/path".into(),
            |it| it.managers[0] = "\na:1".into(),
            |it| it.fingerprints.clear(),
            |it| it.fingerprints[0].push(0),
            |it| it.username = "\x1b[2J".into(),
            |it| it.code = Some("0".repeat(MAX_ENTRY_BYTES + 1)),
        ];
        for change in changes {
            let mut fields = invitation().fields();
            change(&mut fields);
            assert!(frame(&fields.encode_to_vec()).parse::<Invitation>().is_err(), "{fields:?}");
        }
    }
}
