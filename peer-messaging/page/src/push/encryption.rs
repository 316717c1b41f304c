//! Encryption of a push message for one browser (RFC 8291), as one record of RFC 8188.

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::agreement::{ECDH_P256, PrivateKey, UnparsedPublicKey, agree};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hkdf::Hkdf;
use sha2::Sha256;

use crate::browsers::record::PushKeys;

const RECORD_BYTES: u32 = 4096;
/// Length to which each message is padded, so that its size does not reveal its kind.
const PADDED_BYTES: usize = 256;
/// Length of an uncompressed point of P-256.
const POINT_BYTES: u8 = 65;
/// Byte between the text of the last record and its padding.
const DELIMITER: u8 = 2;

/// Returns the body of a push message, or `None` if the keys are not valid.
pub(crate) fn encrypt(keys: &PushKeys, text: &str) -> Option<Vec<u8>> {
    let mut salt = [0; 16];
    getrandom::fill(&mut salt).ok()?;
    let mut record = [text.as_bytes(), &[DELIMITER]].concat();
    record.resize(record.len().next_multiple_of(PADDED_BYTES), 0);
    seal(keys, &PrivateKey::generate(&ECDH_P256).ok()?, salt, record)
}

/// Follows section 3.4 of RFC 8291. `own` and `salt` must be new for each message.
fn seal(keys: &PushKeys, own: &PrivateKey, salt: [u8; 16], mut record: Vec<u8>) -> Option<Vec<u8>> {
    let their_point = decode::<{ POINT_BYTES as usize }>(&keys.p256dh)?;
    let auth = decode::<16>(&keys.auth.0)?;
    let own_point = own.compute_public_key().ok()?;
    let info = [b"WebPush: info\0".as_slice(), &their_point, own_point.as_ref()].concat();
    let theirs = UnparsedPublicKey::new(&ECDH_P256, their_point);
    let secret = agree(own, theirs, (), |shared| Ok(derive::<32>(&auth, shared, &info))).ok()?;

    let key = derive::<16>(&salt, &secret, b"Content-Encoding: aes128gcm\0");
    let nonce = Nonce::assume_unique_for_key(derive(&salt, &secret, b"Content-Encoding: nonce\0"));
    let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key).ok()?);
    key.seal_in_place_append_tag(nonce, Aad::empty(), &mut record).ok()?;
    let size = RECORD_BYTES.to_be_bytes();
    Some([salt.as_slice(), &size, &[POINT_BYTES], own_point.as_ref(), &record].concat())
}

fn derive<const N: usize>(salt: &[u8], secret: &[u8], info: &[u8]) -> [u8; N] {
    let mut key = [0; N];
    let expanded = Hkdf::<Sha256>::new(Some(salt), secret).expand(info, &mut key);
    expanded.expect("one hash is not too long");
    key
}

fn decode<const N: usize>(text: &str) -> Option<[u8; N]> {
    // Some browsers pad their keys.
    let bare = text.strip_suffix("==").or(text.strip_suffix('=')).unwrap_or(text);
    URL_SAFE_NO_PAD.decode(bare).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use telegraph_proto::rest::Secret;

    use super::*;

    #[test]
    fn the_example_of_rfc_8291_is_reproduced() {
        let point = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SR\
            pkNtoIAiw4";
        let keys = PushKeys { p256dh: point.into(), auth: Secret("BTBZMqHH6r4Tts7J_aSIgg".into()) };
        let own = decode::<32>("yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw").unwrap();
        let own = PrivateKey::from_private_key(&ECDH_P256, &own).unwrap();
        let salt = decode("DGv6ra1nlYgDCS1FRnbzlw").unwrap();
        let record = b"When I grow up, I want to be a watermelon\x02".to_vec();
        assert_eq!(
            URL_SAFE_NO_PAD.encode(seal(&keys, &own, salt, record).unwrap()),
            "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLoc\
             InmYWAmS6TlzAC8wEqKK6PBru3jl7A_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLV\
             WGNWQexSgSxsj_Qulcy4a-fN"
        );

        let [short, long] = ["a", "a longer text"].map(|it| encrypt(&keys, it).unwrap());
        assert!(short.len() == long.len() && short[..16] != long[..16]);
        let off_the_curve = PushKeys { p256dh: point.replace("sr7N", "sr7M"), ..keys };
        assert_eq!(encrypt(&off_the_curve, "a"), None);
    }
}
