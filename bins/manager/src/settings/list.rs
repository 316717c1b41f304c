//! List of the settings, as the definition of their flags describes them.

use clap::{Arg, ArgAction, Args, Command};

/// One setting under all its names.
#[derive(Debug)]
pub(crate) struct Setting {
    pub(crate) arg: Arg,
    /// Key in the file.
    pub(crate) key: String,
    pub(crate) flag: String,
    pub(crate) variable: String,
    pub(crate) is_list: bool,
    /// Help without the default.
    pub(crate) help: String,
    /// Value or description from the end of the help.
    pub(crate) default: Option<String>,
}

/// Returns the settings of `S`, in the order of their definition.
pub(crate) fn settings_of<S: Args>() -> Vec<Setting> {
    let describe = |arg: &Arg| {
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let (help, default) = help.split_once(" [default: ").unwrap_or((&help, ""));
        Setting {
            arg: arg.clone(),
            key: arg.get_id().as_str().replace('_', "-"),
            flag: format!("--{}", arg.get_long().unwrap_or_default()),
            variable: arg.get_env().unwrap_or_default().to_string_lossy().into_owned(),
            is_list: matches!(arg.get_action(), ArgAction::Append),
            help: help.to_owned(),
            default: default.strip_suffix(']').map(str::to_owned),
        }
    };
    S::augment_args(Command::new("")).get_arguments().map(describe).collect()
}

/// Returns the known key that is most like `key`, unless `key` itself is known.
pub(crate) fn nearest_to_unknown<'a>(known: &'a [Setting], key: &str) -> Option<&'a str> {
    if known.iter().any(|setting| setting.key == key) {
        return None;
    }
    let key = key.to_lowercase().replace('_', "-");
    let likeness = |setting: &Setting| strsim::jaro_winkler(&setting.key, &key);
    let nearest = known.iter().max_by(|one, other| likeness(one).total_cmp(&likeness(other)));
    nearest.map(|setting| setting.key.as_str())
}
