//! The names of the archived log. None ends like a backup, so releases before 0.1.3 ignore them.
//!
//! ```text
//! HISTORY/log/20270101T120010Z_T5-I77_T5-I90.piece.age    the entries after I77, up to I90
//! HISTORY/log/T5-I77_AUTHOR.base                          empty; who has made the backup at I77
//! ```

use std::fmt;

use raft_core::Position;

use crate::backup::layout::names::{BackupName, TIME_FORMAT, is_mark, parse_time};
use crate::clock::utc;

pub(in crate::backup) const FOLDER: &str = "/log/";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PieceName {
    pub(crate) history: String,
    pub(crate) after: Position,
    pub(crate) last: Position,
    /// Log time of the last command so far. The name has only its whole seconds.
    pub(crate) time_unix_ms: u64,
    pub(crate) is_encrypted: bool,
    /// Size of the file, if the name is from a listing.
    pub(crate) bytes: u64,
}

impl PieceName {
    /// Reads the last three parts of a path or URL.
    pub(crate) fn parse(path: &str) -> Option<PieceName> {
        let (folder, file) = path.rsplit_once(FOLDER)?;
        let (stem, extension) = file.split_once('.')?;
        let mut fields = stem.split('_');
        let name = PieceName {
            history: folder.rsplit('/').next().filter(|it| is_mark(it))?.into(),
            time_unix_ms: parse_time(fields.next()?)?,
            after: fields.next()?.parse().ok()?,
            last: fields.next()?.parse().ok()?,
            is_encrypted: extension == "piece.age",
            bytes: 0,
        };
        (name.after.index < name.last.index && path.ends_with(&name.to_string())).then_some(name)
    }

    /// Reads the name of a file, whatever its folder is called.
    pub(in crate::backup) fn of_file(history: &str, file: &str) -> Option<PieceName> {
        PieceName::parse(&format!("{history}{FOLDER}{file}"))
    }
}

impl fmt::Display for PieceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PieceName { history, after, last, .. } = self;
        let time = utc(self.time_unix_ms).strftime(TIME_FORMAT);
        let extension = if self.is_encrypted { "piece.age" } else { "piece" };
        write!(f, "{history}{FOLDER}{time}_{after}_{last}.{extension}")
    }
}

/// Returns whether a name ends like that of a piece.
pub(in crate::backup) fn is_piece(name: &str) -> bool {
    name.ends_with(".piece") || name.ends_with(".piece.age")
}

/// Returns the name that records which build and recipients have made a backup.
pub(in crate::backup) fn base_mark(backup: &BackupName, author: &str) -> String {
    format!("{}{FOLDER}{}_{author}.base", backup.history, backup.last)
}

/// Returns whether a name is a part of the archived log that no backup from `oldest` on needs.
pub(in crate::backup) fn is_surplus(name: &str, oldest: &BackupName) -> bool {
    let Some(file) = name.strip_prefix(&format!("{}{FOLDER}", oldest.history)) else {
        return false;
    };
    if let Some((position, _)) = file.strip_suffix(".base").and_then(|it| it.split_once('_')) {
        return position.parse().is_ok_and(|at: Position| at.index < oldest.last.index);
    }

    let unfinished = format!(".{}", raft_core_base::disk::Replacement::EXTENSION);
    let piece = PieceName::parse(name.strip_suffix(&unfinished).unwrap_or(name));
    !file.contains('/') && piece.is_some_and(|it| it.last.index <= oldest.last.index)
}
