//! Key by which push services know this client (VAPID, RFC 8292). A browser ties its subscription
//! to it. It is not sealed, because a client that waits for its password has to ring, too.

use std::fmt::Display;

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use reqwest::Url;
use serde_json::json;
use telegraph_interface::CommandError;
use telegraph_interface::text::language::phrase;
use telegraph_sdk::internal::exit_code::ERROR;
use telegraph_sdk::internal::unix_ms;
use telegraph_web::remote::RemoteUrl;

use crate::browsers::Browsers;

/// Half of what the standard allows, so that this machine's clock may be wrong in either direction.
const LIFETIME_SECONDS: u64 = 12 * 3600;

pub(crate) struct Signer(EcdsaKeyPair);

impl Signer {
    /// Reads the key of a profile, or creates it.
    pub(crate) async fn of(browsers: &Browsers) -> Result<Self, CommandError> {
        let parse = |bytes: &[u8]| EcdsaKeyPair::from_pkcs8(&ES256, bytes).map_err(failure);
        let create = || {
            let new = EcdsaKeyPair::generate_pkcs8(&ES256, &SystemRandom::new());
            Ok(new.map_err(failure)?.as_ref().to_vec())
        };
        browsers.run("", move |browsers, _| browsers.push_key(parse, create).map(Self)).await
    }

    pub(crate) fn public_key(&self) -> &[u8] {
        self.0.public_key().as_ref()
    }

    /// Returns the header `Authorization`. Services want a contact, for which the page stands.
    pub(crate) fn authorize(
        &self,
        endpoint: &Url,
        page: &RemoteUrl,
    ) -> Result<String, CommandError> {
        let header = json!({ "typ": "JWT", "alg": "ES256" });
        let claims = json!({
            "aud": endpoint.origin().ascii_serialization(),
            "exp": unix_ms() / 1000 + LIFETIME_SECONDS,
            "sub": page.to_string(),
        });
        let signed = [header, claims].map(|it| URL_SAFE_NO_PAD.encode(it.to_string())).join(".");
        let signature = self.0.sign(&SystemRandom::new(), signed.as_bytes()).map_err(failure)?;
        let signature = URL_SAFE_NO_PAD.encode(signature);
        Ok(format!("vapid t={signed}.{signature}, k={}", URL_SAFE_NO_PAD.encode(self.public_key())))
    }
}

fn failure(why: impl Display) -> CommandError {
    CommandError::new(ERROR, phrase!("error-push-key", why))
}
