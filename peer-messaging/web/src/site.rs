//! Content of a page: its first document, its public files and its routes.

use axum::Router;
use axum::http::HeaderMap;
use axum::http::header::CONTENT_TYPE;
use axum::routing::get;
use maud::{DOCTYPE, Html, html};

/// The last part keeps the page above a phone's keyboard.
const VIEWPORT: &str = "width=device-width, initial-scale=1, interactive-widget=resizes-content";

/// Files of every page.
const ASSETS: [(&str, &str); 4] = [
    ("base.css", include_str!("../assets/base.css")),
    ("icon.svg", include_str!("../assets/icon.svg")),
    ("patch.js", include_str!("../assets/patch.js")),
    ("session.js", include_str!("../assets/session.js")),
];

/// Content of a page.
#[derive(Debug)]
pub struct Site {
    /// Returns the first document, which is public.
    pub document: fn() -> Document,
    /// Names and contents of public scripts and styles, among them `page.js` and `page.css`.
    pub assets: &'static [(&'static str, &'static str)],
    /// Routes below `/api`, among them `/events`. Handlers finish even if the page has gone.
    pub api: Router,
}

/// Texts of the first document.
#[derive(Debug)]
pub struct Document {
    /// Language tag (BCP 47).
    pub language: String,
    /// Name of the page.
    pub title: &'static str,
    /// Advice for a browser without the credential.
    pub needs_link: String,
    /// Explanation in a tab that a newer one has replaced.
    pub elsewhere: String,
    /// Label of the button that opens the page there, or in a window that another site has opened.
    pub use_here: String,
    /// Warning while the program does not answer.
    pub disconnected: String,
}

pub(crate) fn router(Site { document, assets, api }: Site, is_remote: bool) -> Router {
    let mut router = Router::new()
        .route("/", get(async move |headers| render(&document(), is_by_user(&headers), is_remote)))
        .nest("/api", api);
    for &(name, content) in ASSETS.iter().chain(assets) {
        let media_type = match name.rsplit('.').next() {
            Some("js") => "text/javascript; charset=utf-8",
            Some("css") => "text/css; charset=utf-8",
            _ => "image/svg+xml",
        };
        router = router.route(&format!("/{name}"), get(([(CONTENT_TYPE, media_type)], content)));
    }
    router
}

/// Returns `true` for a bookmark or a typed address, and not for a site's link or a preload (W3C,
/// Fetch Metadata Request Headers).
fn is_by_user(headers: &HeaderMap) -> bool {
    headers.get("sec-fetch-site").is_some_and(|it| it == "none")
        && !headers.contains_key("sec-purpose")
}

fn render(document: &Document, is_by_user: bool, is_remote: bool) -> Html {
    html! {
        (DOCTYPE)
        html lang=(document.language) translate="no" {
            head {
                meta charset="utf-8";
                meta name="viewport" content=(VIEWPORT);
                title { (document.title) }
                link rel="icon" href="/icon.svg";
                @if is_remote {
                    link rel="manifest" href="/manifest.json";
                    link rel="apple-touch-icon" href="/icon-192.png";
                }
                link rel="stylesheet" href="/base.css";
                link rel="stylesheet" href="/page.css";
                script type="module" src="/page.js" {}
            }
            body data-by-user[is_by_user] data-remote[is_remote] {
                div role="alert" { p #disconnected .banner.bad hidden { (document.disconnected) } }
                div #root {
                    main .card {
                        h1 { (document.title) }
                        p #needs-link hidden { (document.needs_link) }
                        div #elsewhere .stack hidden {
                            p { (document.elsewhere) }
                            button .primary { (document.use_here) }
                        }
                    }
                }
            }
        }
    }
}
