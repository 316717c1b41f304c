//! Gives equal typed values equal bytes, whatever the order of their hash maps.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use crate::types::typed_support::TypedSupport;

/// The first reply and the first snapshot that was seen with each checksum.
#[derive(Default)]
pub(super) struct Equivalents {
    /// Description of the first machine, if it is typed.
    pub(super) typed: OnceCell<Option<Arc<TypedSupport>>>,
    replies: RefCell<BTreeMap<u64, Bytes>>,
    images: RefCell<BTreeMap<u64, Vec<u8>>>,
}

impl Equivalents {
    pub(super) fn of_reply(&self, reply: Bytes) -> Bytes {
        let Some(Some(typed)) = self.typed.get() else { return reply };
        self.replies.borrow_mut().entry(typed.checksum_of_reply(&reply)).or_insert(reply).clone()
    }

    pub(super) fn of_image(&self, image: &[u8]) -> Vec<u8> {
        match self.typed.get().and_then(|typed| (typed.as_ref()?.image_checksum)(image)) {
            Some(sum) => self.images.borrow_mut().entry(sum).or_insert(image.to_vec()).clone(),
            None => image.to_vec(),
        }
    }
}
