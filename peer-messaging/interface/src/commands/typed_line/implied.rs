//! Words that an open conversation adds to a slash command.

use crate::commands::typed_line::grammar::{Place, commands, open_quote, split, whole_path};
use crate::text::time::parse_duration;

/// Spells out a line that was typed in the conversation with `whom`.
pub fn spell_out(typed: &str, whom: &str) -> String {
    let Some(line) = typed.strip_prefix('/') else { return typed.into() };
    let (name, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let rest = rest.trim();
    match &*name.to_ascii_lowercase() {
        "file" if rest.is_empty() || rest == "--help" => "/files --help".into(),
        "file" => format!("/files send {whom} -- {}\"", open_quote(&whole_path(rest))),
        "search" if rest.ends_with(char::is_alphanumeric) && !rest.contains("--") => {
            format!("/search {rest}*")
        }
        // A duration may be several words.
        "timer" if parse_duration(rest).is_ok() && !names_a_user(rest) => {
            format!("/timer {whom} {rest}")
        }
        "to" => typed.into(),
        _ => match Place::after(&split(line), &commands()) {
            it if it.lacks_person() => {
                format!("/{} {whom}{}", &line[..it.name_end], &line[it.name_end..])
            }
            _ => typed.into(),
        },
    }
}

/// Returns `true` if the arguments of `/timer` can be a name and a duration, as in `1h 30m`.
fn names_a_user(arguments: &str) -> bool {
    arguments.split_once(' ').is_some_and(|(_, time)| parse_duration(time).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::typed_line::TypedLine;
    use crate::commands::typed_line::grammar::requests;

    #[test]
    fn every_command_about_a_person_means_the_open_conversation_unless_it_names_another() {
        let (mut all, mut count) = (requests(), 0);
        all.build();
        for it in all.get_subcommands().flat_map(|it| it.get_subcommands().chain([it])) {
            let Some(first) = it.get_positionals().next() else { continue };
            let name = it.get_bin_name().unwrap().replace("telegraph ", "/");
            let rest = " 5m".repeat(it.get_positionals().count() - 1);
            let (short, full) = (format!("{name}{rest}"), format!("{name} bob{rest}"));
            assert_eq!(spell_out(&full, "ann").trim_end_matches('*'), full);
            // Neither sign depends on the name of the argument, as the code under test does.
            let has_user = matches!(TypedLine::parse(&full),
                TypedLine::Perform(request) if request.traits().user.is_some());
            if has_user || first.get_help().is_some_and(|it| it.to_string().contains("Username")) {
                assert_eq!(spell_out(&short, "bob"), full);
                assert!(matches!(TypedLine::parse(&full), TypedLine::Perform(_)), "{full}");
                count += 1;
            } else {
                assert_eq!(spell_out(&short, "bob"), short);
            }
        }
        assert!(count >= 12, "{count}");
    }

    #[test]
    fn flags_and_their_values_are_not_taken_for_a_person() {
        for (typed, meant) in [
            ("/files send --caption \"a b\" c", "/files send bob c --caption \"a b\""),
            ("/files send --caption=a -- --c", "/files send bob --caption a ./--c"),
            ("/conversation --mute on ann", "/conversation ann --mute on"),
            ("/VERIFY --confirm", "/verify bob --confirm"),
            ("/timer 5 min", "/timer bob 5m"),
            ("/read", "/read bob"),
            ("/file 'a b'", "/files send bob \"a b\""),
            ("/file a \"b\"", "/files send bob \"a \"\"b\"\"\""),
            ("//block", "//block"),
        ] {
            assert!(!matches!(TypedLine::parse(meant), TypedLine::Invalid(_)), "{meant}");
            assert_eq!(TypedLine::parse(&spell_out(typed, "bob")), TypedLine::parse(meant));
        }
    }
}
