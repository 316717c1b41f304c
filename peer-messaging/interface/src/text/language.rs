//! Texts for people, in English or Spanish. The catalogues are `locales/*.ftl`.
//!
//! The SDK and the managers explain themselves in English. An argument with such an explanation
//! needs a translation by `Phrase::translating`, or the Spanish text must leave it out.

use std::collections::BTreeMap;
use std::sync::{LazyLock, PoisonError, RwLock};
use std::{fmt, io};

use fluent_bundle::concurrent::FluentBundle;
use fluent_bundle::{FluentArgs, FluentResource, FluentValue};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

static CURRENT: RwLock<Language> = RwLock::new(Language::English);

/// Language of the texts for people.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[non_exhaustive]
pub enum Language {
    #[value(name = "en")]
    English,
    #[value(name = "es")]
    Spanish,
}

/// Text that each reader puts into its own language. It is displayed in that of this process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Phrase {
    /// Stable name of the text.
    pub code: String,
    /// Values that the text contains. Names with a dot only serve to translate another value.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub arguments: BTreeMap<String, String>,
}

/// Creates a [`Phrase`] from its code and arguments, each `name` or `name = value`.
#[macro_export]
macro_rules! phrase {
    (@value $name:ident) => { $name };
    (@value $name:ident $value:expr) => { $value };
    ($code:expr $(, $name:ident $(= $value:expr)?)* $(,)?) => {
        $crate::text::language::Phrase {
            code: $code.to_string(),
            arguments: [$((
                stringify!($name).to_owned(),
                $crate::text::language::phrase!(@value $name $($value)?).to_string(),
            )),*].into(),
        }
    };
}

/// Returns the text of a [`phrase!`] in the language of this process.
#[macro_export]
macro_rules! t {
    ($($all:tt)*) => { $crate::text::language::phrase!($($all)*).to_string() };
}

pub use {phrase, t};

impl Language {
    /// Returns the language of the process: English until another is chosen.
    pub fn current() -> Self {
        *CURRENT.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Makes this the language of the process.
    pub fn choose(self) {
        *CURRENT.write().unwrap_or_else(PoisonError::into_inner) = self;
    }

    /// Returns the language of the locale (POSIX.1, section 8.2).
    pub(crate) fn of_locale() -> Self {
        let set = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        let locale =
            ["LC_ALL", "LC_MESSAGES", "LANG"].into_iter().find_map(set).unwrap_or_default();
        if locale.split(['_', '-', '.', '@']).next() == Some("es") {
            Self::Spanish
        } else {
            Self::English
        }
    }

    /// Returns the text of a phrase, if the catalogue has it. The argument `count` selects plurals.
    pub fn text(self, phrase: &Phrase) -> Option<String> {
        type Catalogue = LazyLock<FluentBundle<FluentResource>>;
        static ENGLISH: Catalogue =
            LazyLock::new(|| load("en", include_str!("../../locales/en.ftl")));
        static SPANISH: Catalogue =
            LazyLock::new(|| load("es", include_str!("../../locales/es.ftl")));
        let catalogue = if self == Self::English { &*ENGLISH } else { &*SPANISH };
        let arguments = phrase.arguments.iter().map(|(name, value)| match name.as_str() {
            "count" => (name, FluentValue::try_number(value)),
            "why" | "detail" | "reason" | "error" | "source" => {
                let translated = phrase.translation(name).and_then(|it| self.text(&it));
                (name, translated.unwrap_or_else(|| self.with_system_error(value)).into())
            }
            _ => (name, value.into()),
        });
        let (pattern, mut errors) = (catalogue.get_message(&phrase.code)?.value()?, Vec::new());
        let arguments = FluentArgs::from_iter(arguments);
        Some(catalogue.format_pattern(pattern, Some(&arguments), &mut errors).into_owned())
    }

    /// Translates an error of the operating system within an explanation, if it is a common one.
    fn with_system_error(self, text: &str) -> String {
        let translate = || {
            let (_, rest) = text.split_once("(os error ")?;
            let error = io::Error::from_raw_os_error(rest.split_once(')')?.0.parse().ok()?);
            let translated = self.text(&phrase!(format!("why-system-{:?}", error.kind())))?;
            Some(text.replace(&error.to_string(), &translated))
        };
        translate().unwrap_or_else(|| text.to_owned())
    }
}

impl Phrase {
    /// Gives the English explanation in the argument `name` a translation. A language whose
    /// catalogue has that text shows it in place of the argument, which programs still get.
    #[must_use]
    pub(crate) fn translating(mut self, name: &str, translation: Self) -> Self {
        let parts = translation.arguments.into_iter().chain([("code".into(), translation.code)]);
        self.arguments.extend(parts.map(|(part, value)| (format!("{name}.{part}"), value)));
        self
    }

    fn translation(&self, name: &str) -> Option<Self> {
        let prefix = format!("{name}.");
        let parts = self.arguments.iter().filter_map(|(key, value)| {
            Some((key.strip_prefix(&prefix)?.to_owned(), value.clone()))
        });
        let mut arguments = BTreeMap::from_iter(parts);
        Some(Self { code: arguments.remove("code")?, arguments })
    }

    pub(crate) fn english(&self) -> String {
        Language::English.text(self).unwrap_or_else(|| self.code.clone())
    }
}

impl fmt::Display for Phrase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Language::current().text(self).unwrap_or_else(|| self.english()))
    }
}

fn load(language: &str, source: &str) -> FluentBundle<FluentResource> {
    let mut bundle = FluentBundle::new_concurrent(language.parse().into_iter().collect());
    // Terminals show the marks that isolate the direction of an argument.
    bundle.set_use_isolating(false);
    let resource =
        FluentResource::try_new(source.to_owned()).expect("a test parses the catalogues");
    bundle.add_resource(resource).expect("a test finds codes that are used twice");
    bundle
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn sources(folder: &Path) -> String {
        let read = |path: std::path::PathBuf| match path.is_dir() {
            true => sources(&path),
            false => std::fs::read_to_string(path).unwrap(),
        };
        std::fs::read_dir(folder).unwrap().map(|entry| read(entry.unwrap().path())).collect()
    }

    #[test]
    fn every_text_is_in_both_catalogues_and_is_given_its_arguments() {
        let folders = ["src", "../page/src", "../screen/src", "../../bins/client/src"];
        let root = Path::new(env!("CARGO_MANIFEST_DIR"));
        let sources = folders.map(|it| sources(&root.join(it))).concat();
        let is_word = |character: char| character.is_alphanumeric() || character == '_';
        let mut count = 0;
        for (at, _) in sources.match_indices("!(") {
            let name = sources[..at].rsplit(|character| !is_word(character)).next().unwrap();
            let Some(call) = sources[at + 2..]
                .trim_start()
                .strip_prefix('"')
                .filter(|_| ["t", "phrase"].contains(&name))
            else {
                continue;
            };
            let ((code, rest), mut depth) = (call.split_once('"').unwrap(), 1);
            let end = rest.find(|character| {
                depth += i32::from(character == '(') - i32::from(character == ')');
                depth == 0
            });
            let words = rest[..end.unwrap()].split(|character| !is_word(character));
            let phrase = Phrase {
                code: code.into(),
                arguments: words.map(|word| (word.into(), "2".into())).collect(),
            };
            for language in [Language::English, Language::Spanish] {
                let is_in_sources = language == Language::English
                    && ["error-", "help-", "why-"].iter().any(|it| code.starts_with(it));
                let text = language.text(&phrase);
                assert!(
                    is_in_sources || text.is_some_and(|text| !text.contains("{$")),
                    "{code} in {language:?}"
                );
            }
            count += 1;
        }
        assert!(count > 150, "{count} texts were found");
    }

    const SPANISH: &str = include_str!("../../locales/es.ftl");

    #[test]
    fn a_key_is_never_called_by_a_spanish_word_for_a_password() {
        let lines = SPANISH.lines().filter(|it| it.to_lowercase().contains("clave"));
        assert_eq!(Vec::from_iter(lines), [""; 0], "a key is a llave");
    }

    /// Texts whose explanation has a translation, or is in the reader's language already.
    const TRANSLATED: &str = "error-unavailable page-error-unavailable error-untrusted \
        page-error-untrusted error-refused session-over session-replaced session-ended \
        ui-ended-because page-ui-ended-because ui-moved page-ui-moved ui-taken-back store-waiting \
        start-waiting ending-because error-offline sent-no-way ui-stored-refused \
        ui-stored-unchecked error-config-value error-value-because source";
    /// Texts whose explanation comes from the operating system or a library, or is for programmers.
    const QUOTED: &str = "error-output error-file error-listen error-disk error-stdout \
        error-config error-ca input-failed no-socket error-file-io error-page-port \
        error-remote-port error-push-key error-request error-internal";

    #[test]
    fn only_known_spanish_texts_show_an_explanation() {
        let known = Vec::from_iter(TRANSLATED.split(' ').chain(QUOTED.split(' ')));
        let mut code = "";
        for line in SPANISH.lines() {
            if !line.starts_with(' ') {
                code = line.split(' ').next().unwrap();
            }
            let explanations = ["$why", "$detail", "$reason", "$error", "$source"];
            let has_explanation = explanations.iter().any(|it| line.contains(it));
            assert!(!has_explanation || known.contains(&code), "{code} may show English");
        }
    }

    #[test]
    fn an_explanation_is_translated_at_any_depth_and_stays_for_programs() {
        let why = io::Error::from_raw_os_error(13);
        let disk = phrase!("error-disk", why);
        let phrase = phrase!("store-waiting", why = "no disk").translating("why", disk);

        assert_eq!(phrase.arguments["why"], "no disk");
        assert!(phrase.english().starts_with("no disk. "));
        let spanish = Language::Spanish.text(&phrase).unwrap();
        assert!(spanish.contains("almacén de mensajes (falta el permiso)"), "{spanish}");
    }
}
