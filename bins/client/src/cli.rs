//! Command line: commands and flags, each setting with its `TELEGRAPH_*` variable.

mod overview;
pub(crate) mod remote;
pub(crate) mod rest_body;
pub(crate) mod safekeeping;
pub(crate) mod staying;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::builder::BoolishValueParser;
use clap::error::{ContextKind, ErrorKind};
use clap::{ArgAction, Args, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};
use peer_messaging::MessageId;
use telegraph_interface::commands::Request;
use telegraph_interface::commands::arguments::{MessageRef, TargetStage};
use telegraph_interface::config::{self, ConfigFile, Setting};
use telegraph_interface::response::command_error::CommandError;
use telegraph_interface::text::help;
use telegraph_interface::text::language::{Language, phrase};
use telegraph_interface::text::time::parse_date;
use telegraph_sdk::internal::exit_code::EXIT_CODES;
use telegraph_sdk::options::Options;

use crate::cli::remote::BrowsersAction;
use crate::cli::rest_body::RestCall;
use crate::cli::safekeeping::{Deletion, PasswordChange, Safekeeping};
use crate::cli::staying::{OnlineSettings, PageSettings, RunSettings, ScreenSettings};

/// Sends messages directly to other users, found through a server.
///
/// A profile directory belongs to one user. It holds the settings, and the account key and the
/// messages sealed under the password. `telegraph run` stays online with it; the other commands
/// work beside it, or alone.
#[derive(Debug, Parser)]
#[command(name = "telegraph", version, after_help = EXIT_CODES)]
pub(crate) struct Arguments {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: Command,
}

impl Arguments {
    /// Parses the arguments of this process, with the settings file, and chooses the language. Ends
    /// the process on wrong usage and on a request for help, including `telegraph help --help`.
    pub(crate) fn read(version: &'static str) -> Result<(Self, Vec<Setting>), CommandError> {
        let words: Vec<OsString> = std::env::args_os().collect();
        let profile =
            config::early(&words, "profile").map_or_else(Options::default_profile, Into::into);
        let file = ConfigFile::read(&profile);
        config::language(&words, file.as_ref().ok()).choose();
        let file = file?;
        config::check_switches(&words)?;
        let command = raft_core_base::input::any_case(Self::command().version(version));
        let command = overview::apply(help::translate(file.apply(command)?, Language::current()));
        let matches = command.clone().try_get_matches_from(&words).or_else(|error| {
            let unknown = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string);
            if !unknown.is_some_and(|word| HELP.contains(&word.as_str())) {
                return Err(error);
            }
            command.try_get_matches_from(
                words.iter().filter(|word| !HELP.iter().any(|flag| word == flag)),
            )
        });
        let read = matches.and_then(|it| {
            Ok((Self::from_arg_matches(&it)?, file.effective(Self::command(), &it)))
        });
        read.map_err(|error| {
            if lacks_command(&error, &words) && !config::wants_json(&words) {
                return CommandError::usage(phrase!("error-no-command"));
            }
            let is_mistake = error.use_stderr() && error.kind() != MISSING_COMMAND;
            let is_worded_here =
                Language::current() != Language::English || config::wants_json(&words);
            if is_mistake && is_worded_here {
                CommandError::usage(help::mistake(&error))
            } else {
                error.exit()
            }
        })
    }
}

/// Returns whether no command was given at all, unlike in `telegraph config`.
fn lacks_command(error: &clap::Error, words: &[OsString]) -> bool {
    let parent = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string);
    match error.kind() {
        ErrorKind::MissingSubcommand => parent.is_some_and(|it| !it.contains(' ')),
        kind => kind == MISSING_COMMAND && words.len() == 1,
    }
}

const HELP: [&str; 2] = ["--help", "-h"];
const MISSING_COMMAND: ErrorKind = ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand;

/// Flags of every command. The profile remembers how `register` and `login` were set to find and
/// trust managers.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Everywhere")]
pub(crate) struct Global {
    /// The user's profile directory [default: ~/.telegraph]
    #[arg(long, global = true, value_name = "DIR", env = "TELEGRAPH_PROFILE")]
    pub(crate) profile: Option<PathBuf>,
    /// The server's address; the port is 8000 unless given. May be repeated.
    #[arg(
        long,
        global = true,
        value_name = "HOST:PORT",
        env = "TELEGRAPH_MANAGER",
        value_delimiter = ','
    )]
    pub(crate) manager: Vec<String>,
    /// PEM file of the certificate authority (CA) that signs the server's certificates.
    #[arg(long, global = true, value_name = "FILE", env = "TELEGRAPH_CA")]
    pub(crate) ca: Option<PathBuf>,
    /// SHA-256 of that CA's certificate, if the file is not available.
    #[arg(
        long,
        global = true,
        value_name = "HEX",
        env = "TELEGRAPH_CA_FINGERPRINT",
        conflicts_with = "ca"
    )]
    pub(crate) ca_fingerprint: Option<String>,
    /// DNS name that leads to all servers; the port is 8000 unless given.
    #[arg(long, global = true, value_name = "NAME[:PORT]", env = "TELEGRAPH_DNS")]
    pub(crate) dns: Option<String>,
    /// IPv4 range to search by UDP when nothing else leads to a server: 10.0.0.0/24 or FIRST-LAST,
    /// optionally with the UDP port.
    #[arg(long, global = true, value_name = "RANGE[:PORT]", env = "TELEGRAPH_SWEEP")]
    pub(crate) sweep: Option<String>,
    /// HTTP proxy for servers and relays: `http://[USER:PASSWORD@]HOST:PORT`, or off. HTTPS_PROXY
    /// is not used.
    #[arg(long, global = true, value_name = "URL", env = "TELEGRAPH_PROXY")]
    #[arg(hide_env_values = true, hide_default_value = true)]
    pub(crate) proxy: Option<String>,
    /// Reads the password from a file instead of prompting for it.
    #[arg(long, global = true, value_name = "FILE", env = "TELEGRAPH_PASSWORD_FILE")]
    pub(crate) password_file: Option<PathBuf>,
    /// Prints JSON on stdout: one object, or with `run` one object per line.
    #[arg(long, global = true, env = "TELEGRAPH_JSON", value_parser = BoolishValueParser::new())]
    pub(crate) json: bool,
    /// Timeout for the server and, with `send`, for the recipient: seconds, or a time such as 2min.
    #[arg(
        long,
        global = true,
        value_name = "SECONDS",
        env = "TELEGRAPH_TIMEOUT",
        default_value_t = 15,
        value_parser = telegraph_interface::text::time::parse_timeout
    )]
    pub(crate) timeout: u64,
    /// Filter for the log on stderr, such as `warn`, `debug` or `telegraph_client=trace`.
    #[arg(
        long,
        global = true,
        value_name = "FILTER",
        env = "TELEGRAPH_LOG",
        default_value = "error"
    )]
    pub(crate) log: String,
    /// Language of the texts, instead of that of the locale. Logs and --json stay English.
    #[arg(long, global = true, value_enum, env = "TELEGRAPH_LANGUAGE")]
    pub(crate) language: Option<Language>,
    /// Appears offline and announces no address. Only users that you send something to can answer.
    #[arg(long, env = "TELEGRAPH_HIDDEN", value_name = "on|off")]
    #[arg(value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "on")]
    #[arg(action = ArgAction::Set, default_value = "off", global = true)]
    pub(crate) hidden: bool,
    /// Sends read receipts, and shows those of others.
    #[arg(long, env = "TELEGRAPH_RECEIPTS", value_name = "on|off")]
    #[arg(value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    #[arg(action = ArgAction::Set, default_value = "on", global = true)]
    pub(crate) receipts: bool,
    /// Shows contacts that you are typing in `web` or `chat`, and you that they are.
    #[arg(long, env = "TELEGRAPH_TYPING", value_name = "on|off")]
    #[arg(value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    #[arg(action = ArgAction::Set, default_value = "on", global = true)]
    pub(crate) typing: bool,
    /// Uses the server's relay if no direct connection works. It sees who talks, not what is said.
    // `TELEGRAPH_RELAY` is an address, for managers.
    #[arg(long, env = "TELEGRAPH_USE_RELAY", value_name = "on|off")]
    #[arg(value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    #[arg(action = ArgAction::Set, default_value = "on", global = true)]
    pub(crate) relay: bool,
    /// Treatment of messages from strangers, users you neither wrote to nor accepted.
    #[arg(long, global = true, value_enum, default_value = "greet", env = "TELEGRAPH_STRANGERS")]
    pub(crate) strangers: Strangers,
}

/// Command with its arguments.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum Command {
    /// Opens Telegraph in your browser, and stays online. Begin here: it also creates the account.
    Web {
        /// Invitation link from a friend.
        link: Vec<String>,
        #[command(flatten)]
        page: PageSettings,
        #[command(flatten)]
        online: OnlineSettings,
    },
    /// Shows your conversations on the whole terminal, and stays online.
    #[command(mut_arg("notify", |flag| flag.default_value("sound")))]
    Chat {
        #[command(flatten)]
        screen: ScreenSettings,
        #[command(flatten)]
        run: RunSettings,
    },
    /// Creates an account and logs in. Prints the recovery code, once.
    Register {
        /// 2 to 32 of a-z 0-9 . _ -
        username: String,
        /// Invitation link from a friend, or a code from the server's operator.
        #[arg(long, value_name = "CODE")]
        invitation: Option<String>,
    },
    /// Opens a session; in a new profile, also restores the account's key.
    Login {
        /// Username of the account; optional in a profile that has one.
        username: Option<String>,
        /// Finds the server by any invitation link to it, even a used one.
        #[arg(long, value_name = "LINK")]
        invitation: Option<String>,
    },
    /// Stays online: prints incoming messages, sends typed ones, delivers pending ones.
    Run(RunSettings),
    /// Sends a message. One to your own name is a note.
    Send(SendArguments),
    /// Shows messages, and marks received ones as read. Starts at the first unread message, or
    /// shows the newest.
    Read(ReadArguments),
    #[command(flatten)]
    Request(Request),
    #[command(flatten)]
    Safekeeping(Safekeeping),
    /// Changes the password, ends all other sessions, and shuts out your other devices.
    ///
    /// If another device may have your key, you get a new one. That needs the recovery code, and
    /// prints a new code, once.
    Passwd(PasswordChange),
    /// Deletes the account, and its messages here. The username stays taken.
    ///
    /// For 30 days, `recover` brings back the account, but no messages. With --final, or with
    /// a server whose upgrade is not finished, the deletion cannot be undone.
    DeleteAccount(Deletion),
    /// Lists sessions, or ends one.
    Sessions {
        #[command(subcommand)]
        action: Option<SessionsAction>,
    },
    /// Pairs, lists and revokes the browsers that may use `web --remote-url`.
    Browsers {
        #[command(subcommand)]
        action: Option<BrowsersAction>,
    },
    /// Prints the events of a running `telegraph run` as lines of JSON. Marks nothing as read.
    Events {
        /// Resumes after this cursor, instead of beginning now.
        #[arg(long, value_name = "CURSOR")]
        after: Option<u64>,
    },
    /// Shows settings. They come from flags, variables, or config.toml in the profile, in this
    /// order.
    #[command(subcommand)]
    Config(ConfigAction),
    /// Prints completions for a shell.
    Completions {
        /// Name of the shell.
        shell: clap_complete::Shell,
    },
    /// Prints the manual page: `telegraph man | man -l -`.
    Man,
    /// Prints the JSON Schema of the lines on the profile's socket.
    Schema,
    /// Prints the JSON body for a call of the server's REST API, for curl.
    #[command(subcommand)]
    RestBody(RestCall),
}

#[derive(Debug, Clone, Args)]
pub(crate) struct SendArguments {
    /// Username of the recipient.
    pub(crate) username: String,
    /// Text of the message. Several words are joined; `-` alone reads the text from stdin.
    /// After `--`, a word may begin with a hyphen.
    #[arg(required_unless_present_any = ["forward", "request"])]
    pub(crate) text: Vec<String>,
    /// Answers the message with this number or id.
    #[arg(long, value_name = "MESSAGE")]
    pub(crate) reply: Option<MessageRef>,
    /// Sends text and file of the message with this number or id, without naming its author.
    #[arg(long, value_name = "MESSAGE", conflicts_with = "text")]
    pub(crate) forward: Option<MessageRef>,
    /// Sends a contact request, which needs no text.
    #[arg(long)]
    pub(crate) request: bool,
    /// Converts **bold**, *italic*, ~~strikethrough~~ and `code`.
    #[arg(long)]
    pub(crate) markdown: bool,
    /// Stage that the message must reach for this command to succeed.
    #[arg(long, value_enum, default_value = "delivered", env = "TELEGRAPH_WAIT")]
    pub(crate) wait: TargetStage,
    /// Id of the message, a UUID of version 7. Repeating a `send` with the same id sends the
    /// message once. A `send` with an unknown outcome prints the id that it used.
    #[arg(long, value_name = "UUID", env = "TELEGRAPH_ID")]
    pub(crate) id: Option<MessageId>,
}

#[derive(Debug, Clone, Args)]
pub(crate) struct ReadArguments {
    /// Username; default: all contacts. A request is shown only if its sender is named.
    pub(crate) username: Option<String>,
    /// Shows older messages: the newest below this number.
    #[arg(long, group = "page", value_name = "NUMBER", env = "TELEGRAPH_BEFORE")]
    pub(crate) before: Option<u64>,
    /// Shows newer messages: the oldest above this number.
    #[arg(long, group = "page", value_name = "NUMBER")]
    pub(crate) after: Option<u64>,
    /// Puts imported messages where they happened, also with --before, --after or --json, which
    /// otherwise go by number.
    #[arg(long)]
    pub(crate) by_time: bool,
    /// Shows the messages around the one with this number.
    #[arg(long, group = "page", value_name = "NUMBER")]
    pub(crate) around: Option<u64>,
    /// Begins on this day: today, yesterday, 2026-11-23+09:00, or 2026-11-23, which is in UTC
    /// (in `chat`: local).
    #[arg(long, group = "page", value_name = "DATE", value_parser = parse_date)]
    pub(crate) since: Option<u64>,
    /// Shows all messages from the first one on; with --json, in objects of at most --limit
    /// messages.
    #[arg(long, group = "page", env = "TELEGRAPH_ALL", value_parser = BoolishValueParser::new())]
    pub(crate) all: bool,
    /// Maximum number of messages.
    #[arg(long, default_value_t = 100, env = "TELEGRAPH_LIMIT")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=1000))]
    pub(crate) limit: u32,
    /// Leaves the messages unread.
    #[arg(long, env = "TELEGRAPH_PEEK", value_parser = BoolishValueParser::new())]
    pub(crate) peek: bool,
}

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum ConfigAction {
    /// Prints each setting and where it comes from, in the format of config.toml.
    Print {
        #[command(flatten)]
        run: RunSettings,
        #[command(flatten)]
        page: PageSettings,
        #[command(flatten)]
        screen: ScreenSettings,
    },
}

/// Action on sessions.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum SessionsAction {
    /// Ends a session by its id.
    Revoke {
        /// Id of the session, as shown in the list.
        id: String,
    },
    /// Ends all sessions but this one.
    RevokeOthers,
}

/// Treatment of messages from strangers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Strangers {
    /// Keeps their first three messages as a request.
    Greet,
    /// Keeps nothing. To them, it looks like a request without an answer.
    Refuse,
}

#[cfg(test)]
impl Arguments {
    /// Parses a command line alone, whatever variables the user of the tests has set.
    pub(crate) fn of_words(
        words: impl IntoIterator<Item: Into<OsString> + Clone>,
    ) -> Result<Self, clap::Error> {
        fn without_variables(command: clap::Command) -> clap::Command {
            command.mut_args(|flag| flag.env(None)).mut_subcommands(without_variables)
        }
        Self::from_arg_matches(&without_variables(Self::command()).try_get_matches_from(words)?)
    }
}

#[cfg(test)]
mod tests {
    use telegraph_interface::commands::typed_line::TypedLine;

    use super::*;

    #[test]
    fn every_command_and_flag_has_help_in_both_languages() {
        for language in [Language::English, Language::Spanish] {
            let root = help::translate(Arguments::command(), language);
            let mut commands = vec![&root];
            while let Some(command) = commands.pop() {
                commands.extend(command.get_subcommands());
                let flags = command.get_arguments().map(|it| (it.get_id().as_str(), it.get_help()));
                for (name, help) in flags.chain([("itself", command.get_about())]) {
                    let is_there =
                        help.is_some_and(|it| it.to_string().starts_with(char::is_alphanumeric));
                    assert!(is_there, "{command} {name} in {language:?}");
                }
            }
        }
    }

    #[test]
    fn the_tables_of_the_manual_name_only_commands_that_exist() {
        let tables = include_str!("../../../docs/messenger/command-line.md")
            .split("| command | effect |")
            .skip(1);
        let rows = tables.flat_map(|it| it.lines().skip(2).take_while(|row| !row.is_empty()));
        let names: Vec<_> = rows.filter_map(|row| row.split(['`', ' ']).nth(2)).collect();
        assert!(
            names.len() > 20 && names.iter().all(|it| Command::has_subcommand(it)),
            "{names:?}"
        );
    }

    #[test]
    fn every_command_works_after_a_slash_or_is_named_for_the_command_line() {
        for name in Arguments::command().get_subcommands().map(clap::Command::get_name) {
            if let TypedLine::Invalid(answer) = TypedLine::parse(&format!("/{name}")) {
                assert!(!answer.contains("there is no command"), "{answer}");
            }
        }
        let passwd = format!("{:?}", TypedLine::parse("/passwd"));
        assert!(passwd.contains("`telegraph passwd`"), "{passwd}");
    }

    #[test]
    fn the_help_begins_with_examples_and_lists_every_command_in_one_group() {
        let mut root = overview::apply(help::translate(Arguments::command(), Language::English));
        let page = root.render_help().to_string();
        assert!(page.starts_with("Examples:\n  telegraph web"), "{page}");
        for name in root.get_subcommands().map(clap::Command::get_name) {
            assert_eq!(page.matches(&format!("\n  {name}  ")).count(), 1, "{name} in {page}");
        }
    }

    #[test]
    fn only_a_line_without_any_command_is_told_how_to_start() {
        for (line, expected) in
            [("telegraph", true), ("telegraph --profile p", true), ("telegraph config", false)]
        {
            let words: Vec<OsString> = line.split(' ').map(Into::into).collect();
            let error = Arguments::of_words(&words).unwrap_err();
            assert_eq!(lacks_command(&error, &words), expected, "{line}");
        }
    }

    #[test]
    fn the_command_line_is_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn every_setting_has_a_variable_and_none_takes_a_password() {
        let mut root = Arguments::command();
        root.build();
        let mut commands = vec![&root];
        while let Some(command) = commands.pop() {
            commands.extend(command.get_subcommands());
            for flag in command.get_arguments().filter(|a| a.get_long().is_some()) {
                let name = flag.get_long().unwrap();
                if ["help", "version"].contains(&name) {
                    continue;
                }
                let variable = flag.get_env().and_then(|v| v.to_str()).unwrap_or_default();
                let is_setting =
                    flag.is_global_set() || ["run", "web", "chat"].contains(&command.get_name());
                assert!(
                    !is_setting || variable.starts_with("TELEGRAPH_"),
                    "--{name} has no variable"
                );
                assert!(name != "password", "--{name} takes a secret");
            }
        }
    }

    #[test]
    fn others_are_told_an_address_of_one_machine() {
        let run = |address: &str| {
            Arguments::of_words(["telegraph", "run", "--advertise", address]).is_ok()
        };
        for wrong in ["0.0.0.0:7000", "[::]:0", "255.255.255.255:9", "224.0.0.1:9", "7000"] {
            assert!(!run(wrong), "{wrong}");
        }
        assert!(run("192.0.2.1:7000") && run("[2001:db8::1]:0"));
    }

    #[test]
    fn a_message_has_several_words_and_flags_may_follow_it() {
        let text_of = |arguments: &[&str]| {
            let parsed = Arguments::of_words(arguments).unwrap();
            let Command::Send(SendArguments { text, wait, .. }) = parsed.command else {
                panic!("not send")
            };
            (text.join(" "), wait)
        };
        let (text, wait) = text_of(&["telegraph", "send", "bob", "a", "-", "b", "--wait", "read"]);
        assert_eq!((text.as_str(), wait), ("a - b", TargetStage::Read));
        let (text, wait) = text_of(&["telegraph", "send", "bob", "--", "-5", "--wait", "read"]);
        assert_eq!((text.as_str(), wait), ("-5 --wait read", TargetStage::Delivered));
    }
}
