//! Converts both tables as a whole from and to records of the engine.

use crate::consensus::adapter::wire::Malformed;
use crate::consensus::sessions::Sessions;
use crate::consensus::sessions::keys::{HEAD, Keys};
use crate::consensus::sessions::record::{self, SessionRecord};

impl Sessions {
    /// Decodes the table from the engine's records. Records of other kinds are ignored.
    pub(crate) fn read(records: &[(Vec<u8>, Vec<u8>)]) -> Result<Sessions, Malformed> {
        let keys = Keys::read(records).map_err(|error| Malformed(error.to_string()))?;
        let mut sessions = Sessions { keys, ..Sessions::default() };
        let mut replies = Vec::new();
        for (key, value) in records.iter().filter(|(key, _)| key != HEAD) {
            match record::parse(key, value)? {
                Some(SessionRecord::SessionHead(client, head)) => sessions.insert(client, head)?,
                Some(SessionRecord::Reply(client, reply)) => replies.push((client, reply)),
                None => {}
            }
        }
        replies.sort_unstable_by_key(|(client, kept)| (*client, kept.sequence));
        for (client, reply) in replies {
            sessions.insert_reply(client, reply)?;
        }
        Ok(sessions)
    }

    /// Encodes the whole table as records.
    pub(crate) fn to_records(&self) -> Vec<(Vec<u8>, Option<Vec<u8>>)> {
        let mut records = Vec::with_capacity(self.open.len() + self.kept);
        for (client, session) in &self.open {
            records.push(record::head(*client, Some(&session.head)));
            for kept in &session.replies {
                records.push(record::reply(*client, &kept.as_record()));
            }
        }
        self.keys.iter().for_each(|keys| keys.append_records(&mut records));
        records
    }
}
