//! The node's signing key: an Ed25519 key, created with the data directory and registered in the
//! membership, so that the node's answers can be distinguished from those of others later.

use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};

use crate::error::StartError;
use crate::identity::text_file::TextFile;
use crate::runtime::random::RandomSource;

/// A node's signing key.
#[derive(Debug)]
pub(crate) struct SigningKey(Ed25519KeyPair);

impl SigningKey {
    /// Reads the key, or creates one if the file is missing.
    pub(crate) fn open(
        file: &TextFile,
        random: &dyn RandomSource,
    ) -> Result<SigningKey, StartError> {
        let seed = match file.read()? {
            Some(lines) => parse(&lines).ok_or_else(|| file.garbled())?,
            None => {
                let mut seed = [0; 32];
                random
                    .fill(&mut seed)
                    .and_then(|()| file.write(&[format!("ed25519 {}", hex::encode(seed))]))
                    .map_err(|source| file.failed(source))?;
                seed
            }
        };
        let pair = Ed25519KeyPair::from_seed_unchecked(&seed).map_err(|_| file.garbled())?;
        Ok(SigningKey(pair))
    }

    pub(crate) fn sign(&self, message: &[u8]) -> [u8; 64] {
        self.0.sign(message).as_ref().try_into().expect("an Ed25519 signature has 64 bytes")
    }

    /// Returns the public key, which is registered in the membership.
    pub(crate) fn public(&self) -> Option<[u8; 32]> {
        self.0.public_key().as_ref().try_into().ok()
    }
}

fn parse(lines: &[String]) -> Option<[u8; 32]> {
    let [line] = lines else { return None };
    hex::decode(line.strip_prefix("ed25519 ")?).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::identity::text_file::DataFiles;
    use crate::runtime::random::SystemRandom;

    /// The seed 0 to 31, and its public key according to RFC 8032.
    const KEY: &str = "ed25519 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n\
                       crc32c d0921cea\n";
    const PUBLIC: &str = "03a107bff3ce10be1d70dd18e74bc09967e4d6309ba50d5f1ddc8664125531b8";

    #[derive(Debug)]
    struct Counting;

    impl RandomSource for Counting {
        fn fill(&self, bytes: &mut [u8]) -> std::io::Result<()> {
            (0..).zip(bytes).for_each(|(number, byte)| *byte = number);
            Ok(())
        }
    }

    #[test]
    fn a_change_of_how_a_key_is_kept_loses_every_key_made_so_far() {
        let keep = tempfile::tempdir().unwrap();
        let file = DataFiles::real(keep.path()).file("signing-key");
        let path = file.path();
        let made = SigningKey::open(&file, &Counting).unwrap();
        assert_eq!(hex::encode(made.public().unwrap()), PUBLIC);
        assert_eq!(fs::read_to_string(path).unwrap(), KEY);
        let read = SigningKey::open(&file, &SystemRandom).unwrap();
        assert_eq!(read.public(), made.public());
        #[cfg(unix)]
        {
            use std::os::unix::fs::PermissionsExt as _;
            assert_eq!(fs::metadata(path).unwrap().permissions().mode() & 0o777, 0o600);
        }
    }
}
