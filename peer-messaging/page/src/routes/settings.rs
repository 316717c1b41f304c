//! Changes of the settings that the profile keeps.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use clap::ValueEnum;
use serde::Deserialize;
use telegraph_interface::config;
use telegraph_interface::text::language::{Language, phrase};
use telegraph_interface::text::time::parse_duration;

use crate::app::{App, Choices, Open};
use crate::failure::{Failure, Outcome};

#[derive(Deserialize)]
pub(super) struct Settings {
    display_name: String,
    language: String,
    lock_after: String,
    pictures: bool,
    receipts: bool,
    typing: bool,
    hidden: bool,
    relay: bool,
    port_mapping: bool,
}

#[derive(Deserialize)]
pub(super) struct LanguageChoice {
    language: String,
}

pub(super) async fn choose_language(
    State(app): State<Arc<App>>,
    Json(choice): Json<LanguageChoice>,
) -> Outcome {
    let language = parse_language(&choice.language)?;
    config::save(&app.options.lock().await.profile, &[("language", choice.language.into())])
        .map_err(Failure)?;
    language.choose();
    app.reload();
    Ok(())
}

pub(super) async fn save(
    State(app): State<Arc<App>>,
    Open(online): Open,
    Json(new): Json<Settings>,
) -> Outcome {
    let (language, mut options) = (parse_language(&new.language)?, app.options.lock().await);
    let is_renamed = online.messenger.display_name()? != new.display_name;
    online.messenger.set_display_name(new.display_name.clone()).await?;
    let looks_different = save_choices(&app, &new)? || is_renamed;
    if app.is_hosted {
        app.reload();
        return Ok(());
    }
    let switches = [
        ("receipts", options.read_receipts, new.receipts),
        ("typing", options.typing, new.typing),
        ("hidden", options.hidden, new.hidden),
        ("relay", online.client.uses_relay(), new.relay),
        ("port-mapping", options.port_mapping, new.port_mapping),
    ];
    let mut changed: Vec<_> =
        switches.iter().filter(|it| it.1 != it.2).map(|it| (it.0, it.2.into())).collect();
    let needs_restart = !changed.is_empty();
    changed.extend((language != Language::current()).then(|| ("language", new.language.into())));
    config::save(&options.profile, &changed).map_err(Failure)?;
    language.choose();
    if needs_restart {
        (options.read_receipts, options.typing, options.hidden) =
            (new.receipts, new.typing, new.hidden);
        options.port_mapping = new.port_mapping;
        app.uses_relay.store(new.relay, Ordering::SeqCst);
        online.stop().await?;
        app.go_online(online.client.internal().reconfigure(options.clone()).await?).await?;
    } else if looks_different || !changed.is_empty() {
        app.reload();
    }
    Ok(())
}

/// Returns whether any has changed.
fn save_choices(app: &App, form: &Settings) -> Outcome<bool> {
    let seconds =
        parse_duration(&form.lock_after).map_err(|_| Failure::of(phrase!("not-a-duration")))?;
    let lock_after = Duration::from_secs(seconds.into());
    let (old, new) =
        (*app.choices.borrow(), Choices { lock_after, fetches_pictures: form.pictures });
    let changed = [
        (old.lock_after != lock_after).then(|| ("lock-after", form.lock_after.as_str().into())),
        (old.fetches_pictures != form.pictures).then(|| ("pictures", form.pictures.into())),
    ];
    config::save(&app.profile, &Vec::from_iter(changed.into_iter().flatten())).map_err(Failure)?;
    app.choices.send_replace(new);
    Ok(old != new)
}

fn parse_language(tag: &str) -> Outcome<Language> {
    Language::from_str(tag, true).map_err(|_| Failure::of(phrase!("error-usage")))
}
