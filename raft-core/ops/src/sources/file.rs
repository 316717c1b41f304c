//! The values that a TOML file or a program's code gives to flags.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::Path;

use clap::builder::BoolishValueParser;
use clap::{Arg, ArgAction, Command};
use telegraph_proto::text::abridged;
use toml::Value;

use crate::exit::WrongSettings;
use crate::sources::variables::spellings;

/// The values of flags, by their long names.
pub(crate) type Defaults = BTreeMap<String, Vec<OsString>>;

/// Returns all values of a file that can be used, and its first mistake.
pub(super) fn read(file: &Path, settings: &[Arg]) -> (Defaults, Option<WrongSettings>) {
    let wrong = |why: String| WrongSettings(format!("{}: {}", file.display(), abridged(&why)));
    let text = raft_core_base::disk::text::read(file).map_err(|error| error.to_string());
    let table = text.and_then(|text| toml::from_str(&text).map_err(|error| error.to_string()));
    let table: toml::Table = match table {
        Ok(table) => table,
        Err(why) => return (Defaults::new(), Some(wrong(why))),
    };

    let mut defaults = Defaults::new();
    let mut mistake = None;
    for (key, value) in table {
        let added = add(&mut defaults, settings, &key, value);
        mistake = mistake.or(added.err().map(wrong));
    }
    (defaults, mistake)
}

fn add(defaults: &mut Defaults, settings: &[Arg], key: &str, value: Value) -> Result<(), String> {
    let flag = setting_named(settings, key)?;
    let long = flag.get_long().unwrap_or_default();
    let values = values_for(flag, value).map_err(|why| format!("`{key}`: {why}"))?;
    match defaults.insert(long.into(), values) {
        Some(_) => Err(format!("`{key}`: this setting is given twice, in two spellings")),
        None => Ok(()),
    }
}

/// Finds a setting by a spelling of its flag, or by the name of its field.
pub(crate) fn setting_named<'a>(settings: &'a [Arg], key: &str) -> Result<&'a Arg, String> {
    let name = key.replace('_', "-");
    let by_flag = settings.iter().find(|flag| spellings(flag, settings).contains(&name.as_str()));
    let by_field = || settings.iter().find(|it| it.get_id().as_str().replace('_', "-") == name);
    by_flag.or_else(by_field).ok_or_else(|| {
        let name = name.to_lowercase();
        let known = settings.iter().filter_map(Arg::get_long);
        let nearest = known.min_by_key(|it| strsim::levenshtein(it, &name)).unwrap_or_default();
        format!("unknown key `{key:.80}`; the nearest known one is `{nearest}`")
    })
}

/// Converts a value to the texts of a flag.
fn values_for(flag: &Arg, value: Value) -> Result<Vec<OsString>, String> {
    let values = match value {
        Value::Array(values) if matches!(flag.get_action(), ArgAction::Append) => values,
        single => vec![single],
    };
    let convert = |value| {
        let text = OsString::from(match value {
            Value::String(text) => text,
            Value::Array(_) | Value::Table(_) => return Err("expected a single value".into()),
            other => other.to_string(),
        });
        check(flag, &text).map(|()| text)
    };
    values.into_iter().map(convert).collect()
}

/// Checks a default before clap does, so that an error can name its source.
pub(crate) fn check(flag: &Arg, text: &OsStr) -> Result<(), String> {
    let alone = Arg::new("value").value_parser(lenient(flag.clone()).get_value_parser().clone());
    let alone = alone.value_delimiter(flag.get_value_delimiter()).ignore_case(true);
    let parsed =
        Command::new("").arg(alone).try_get_matches_from(["".as_ref(), "--".as_ref(), text]);
    parsed.map(drop).map_err(|error| {
        let why = std::error::Error::source(&error).map(|why| format!(": {why}"));
        format!("invalid value {:?}{}", text.to_string_lossy(), why.unwrap_or_default())
    })
}

/// Lets a switch be set by `1`, `yes` and the like.
pub(super) fn lenient(flag: Arg) -> Arg {
    match flag.get_action() {
        ArgAction::SetTrue => flag.value_parser(BoolishValueParser::new()),
        _ => flag,
    }
}
