//! List of the settings, as the definition of their flags describes them.

use clap::{Arg, ArgAction, Args};
use raft_core_ops::internal::sources::{beside, variables};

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
pub(crate) fn settings_of<S: Args>(prefix: &str) -> Vec<Setting> {
    let all = beside::flags_of::<S>();
    let describe = |arg: &Arg| {
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let (help, default) = help.split_once(" [default: ").unwrap_or((&help, ""));
        Setting {
            arg: arg.clone(),
            key: arg.get_id().as_str().replace('_', "-"),
            flag: format!("--{}", arg.get_long().unwrap_or_default()),
            variable: variables::in_use(prefix, arg, &all),
            is_list: matches!(arg.get_action(), ArgAction::Append),
            help: help.to_owned(),
            default: default.strip_suffix(']').map(str::to_owned),
        }
    };
    all.iter().map(describe).collect()
}
