//! The hashes of the applied migrations, by which a build with another history is known.

use std::collections::BTreeMap;

use rusqlite::{Connection, Result};
use sha2::{Digest as _, Sha256};

use crate::machine::Definition;
use crate::schema;
use crate::state::HASHES;

pub(crate) type Hash = [u8; 32];

/// The hash of each migration, by its number. Those of 0.1.4 and of older imports have none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct History(pub(crate) BTreeMap<u32, Hash>);

/// Hashes a migration without what editors and version control change by themselves.
pub(crate) fn hash(sql: &str) -> Hash {
    let text = sql.trim_start_matches('\u{feff}').trim_ascii().replace("\r\n", "\n");
    Sha256::digest(text.replace('\r', "\n")).into()
}

impl History {
    /// Returns the history of a database that has had these migrations.
    pub(crate) fn of(migrations: &[&str]) -> History {
        History((1..).zip(migrations.iter().map(|sql| hash(sql))).collect())
    }

    pub(crate) fn read(db: &Connection) -> Result<History> {
        if !schema::has_table(db, HASHES)? {
            return Ok(History::default());
        }
        let all = schema::rows(db, &format!("SELECT number, hash FROM {HASHES}"), [])?;
        Ok(History(BTreeMap::from_iter::<Vec<_>>(all)))
    }

    /// Replaces the stored hashes. The caller must record the schema afterwards.
    pub(crate) fn write(&self, db: &Connection) -> Result<()> {
        db.execute_batch(&format!("DROP TABLE IF EXISTS {HASHES}"))?;
        self.0.iter().try_for_each(|(number, hash)| add(db, *number, hash))
    }

    /// Fails with the first migration that this build has in another form.
    pub(crate) fn check(&self, build: &Definition) -> Result<(), String> {
        for (number, sql) in (1..).zip(build.migrations) {
            let own = hash(sql);
            let Some(applied) = self.0.get(&number).filter(|it| **it != own) else { continue };
            let edit = format!("{number}-{}-{}", short(applied), short(&own));
            if build.edited_migrations.contains(&edit.as_str()) {
                continue;
            }

            let moved = (1..).zip(build.migrations).find(|(_, other)| hash(other) == *applied);
            let advice = match moved {
                Some((now, _)) => format!(
                    "This build has that one as number {now}. Restore the order, and append new \
                     migrations at the end"
                ),
                None => format!(
                    "Restore its text, and append the change as a new migration. If the edit is \
                     intended and need not run here, add \"{edit}\" to `EDITED_MIGRATIONS`, or \
                     to `Service::edited_migrations`"
                ),
            };
            return Err(format!(
                "migration {number} of this build is not the one that the database has had. \
                 {advice}"
            ));
        }
        Ok(())
    }
}

/// Stores the hash of a migration. The caller must record the schema afterwards.
pub(crate) fn add(db: &Connection, number: u32, hash: &Hash) -> Result<()> {
    let create = format!("CREATE TABLE IF NOT EXISTS {HASHES} (number INTEGER PRIMARY KEY, hash)");
    db.execute_batch(&create)?;
    db.execute(&format!("INSERT INTO {HASHES} VALUES (?, ?)"), (number, hash)).map(drop)
}

fn short(hash: &Hash) -> String {
    format!("{:08x}", u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]))
}
