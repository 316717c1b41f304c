//! News about the ways to other people, and from them to this client. Each is reported once.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::FutureExt as _;
use peer_messaging::{Correspondent, Messenger};
use serde_json::{Value, json};
use telegraph_interface::response::{obstacles, reach};
use telegraph_interface::text::language::{Phrase, phrase};
use telegraph_proto::account::AccountId;
use telegraph_sdk::client::Client;

/// Interval at which news are looked for.
pub(super) const INTERVAL: Duration = Duration::from_secs(2);

/// Last reports.
#[derive(Debug, Default)]
pub(super) struct Ways {
    warning: Option<Phrase>,
    obstacles: Vec<Phrase>,
    recipients: HashMap<AccountId, (Correspondent, Phrase)>,
}

impl Ways {
    /// Adds a recipient. A direct way is expected, and so is no news.
    pub(super) fn watch(&mut self, who: &Correspondent) {
        let expected = || (who.clone(), phrase!("path-to", who, path = "direct"));
        self.recipients.entry(who.account_id).or_insert_with(expected);
    }

    /// Returns each change since the last call, as an event and as a text.
    pub(super) fn news(&mut self, client: &Client, messenger: &Messenger) -> Vec<(Value, Phrase)> {
        let mut news = Vec::new();
        // A command may hold the client, and the prompt must not wait for it.
        if let Some(now) = reach::warning(client, messenger).now_or_never()
            && now != self.warning
        {
            let text = now.clone().unwrap_or_else(|| phrase!("reachable"));
            news.push((json!({ "event": text.code }), text));
            self.warning = now;
        }
        let known = std::mem::replace(&mut self.obstacles, obstacles::of_machine(messenger));
        let new = self.obstacles.iter().filter(|it| !known.contains(it));
        news.extend(new.map(|it| (json!({ "event": it.code }), it.clone())));
        for (who, last) in self.recipients.values_mut() {
            let with = who.to_string();
            let obstacle = reach::obstacle(messenger, who).filter(reach::needs_remedy);
            let (event, text) = match (obstacle, reach::path(messenger, who)) {
                (Some(it), _) => {
                    (json!({ "event": "obstacle", "with": with, "code": it.code }), it)
                }
                (None, Some(path)) => (
                    json!({ "event": "path", "with": with, "path": path }),
                    phrase!("path-to", who, path),
                ),
                (None, None) => continue,
            };
            if std::mem::replace(last, text.clone()) != text {
                news.push((event, text));
            }
        }
        news
    }
}
