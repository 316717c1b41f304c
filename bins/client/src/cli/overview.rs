//! The first page of the help: examples, and then the commands in groups.
//!
//! Clap cannot group commands, so the list is written into the help template. The commands
//! themselves are unchanged, and completions and the manual page still find them.

use clap::Command;
use telegraph_interface::text::language::t;

/// Returns the heading of each group, with the names of its commands.
fn groups() -> [(String, &'static str); 7] {
    [
        (t!("overview-start"), "web chat run register login invite help"),
        (t!("overview-messages"), "send read search files edit react delete cancel retry status"),
        (t!("overview-chats"), "conversations conversation timer connect delete-conversation"),
        (
            t!("overview-contacts"),
            "contacts peers seen link add requests accept ignore block unblock verify accept-key",
        ),
        (
            t!("overview-account"),
            "whoami name passwd recover sessions devices browsers logout delete-account",
        ),
        (t!("overview-storage"), "backup restore export import retention compact"),
        (t!("overview-tools"), "config events schema rest-body completions man"),
    ]
}

/// Sets the layout of the help of `root`, which must already be built and translated.
pub(super) fn apply(root: Command) -> Command {
    let width = root.get_subcommands().map(|it| it.get_name().len()).max().unwrap_or_default();
    let (examples, usage) = (t!("overview-examples"), t!("overview-usage"));
    let mut template = format!("{examples}\n\n{{about}}\n\n{usage}: {{usage}}\n");
    for (heading, names) in groups() {
        template += &format!("\n{heading}:\n");
        for command in names.split(' ').filter_map(|name| root.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            template += &format!("  {:width$}  {about}\n", command.get_name());
        }
    }
    template += &format!("\n{}:\n{{options}}{{after-help}}", t!("overview-options"));
    root.help_template(template)
}
