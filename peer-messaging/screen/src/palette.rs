//! Styles of each theme. No meaning depends on colour alone.

use ratatui::style::{Color, Style};

/// Colours of the TUI. The variable `NO_COLOR` turns them off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[expect(missing_docs, reason = "they would become part of the help")]
#[non_exhaustive]
pub enum Theme {
    Terminal,
    Dark,
    Light,
    Contrast,
    None,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Palette {
    pub(super) has_colour: bool,
    pub(super) base: Style,
    pub(super) quiet: Style,
    pub(super) accent: Style,
    pub(super) good: Style,
    pub(super) bad: Style,
    pub(super) warning: Style,
}

impl Palette {
    pub(super) fn of(theme: Theme) -> Self {
        let is_refused = std::env::var_os("NO_COLOR").is_some_and(|it| !it.is_empty());
        let [paper, ink, quiet, accent, good, bad, warning] =
            match if is_refused { Theme::None } else { theme } {
                Theme::None => return Self { warning: Style::new().bold(), ..Self::default() },
                Theme::Terminal => [
                    Color::Reset,
                    Color::Reset,
                    Color::Reset,
                    Color::Cyan,
                    Color::Green,
                    Color::Red,
                    Color::Yellow,
                ],
                Theme::Dark => [234, 254, 247, 111, 114, 210, 221].map(Color::Indexed),
                Theme::Light => [231, 234, 241, 25, 22, 124, 94].map(Color::Indexed),
                Theme::Contrast => [16, 231, 231, 51, 46, 217, 226].map(Color::Indexed),
            };
        let [quiet, accent, good, bad, warning] =
            [quiet, accent, good, bad, warning].map(Style::from);
        let quiet = if theme == Theme::Terminal { quiet.dim() } else { quiet };
        Self {
            has_colour: true,
            base: Style::new().fg(ink).bg(paper),
            quiet,
            accent,
            good,
            bad,
            warning,
        }
    }
}
