//! Finds serde attributes with which a type writes something else than it reads.
//!
//! A layout shows only `Deserialize`, so this encodes sample values and reads them back.

use std::any::type_name;
use std::collections::BTreeSet;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::codec;
use crate::schema::layout::Layout;
use crate::schema::specimens::for_each_part;
use crate::schema::trace::layout_of;
use crate::schema::value::difference;

/// Returns a message with the remedy for each flaw of `T`. A running service `is_cautious`: its
/// hand-written `Deserialize` gets no samples, because a panic on one could end the process.
#[must_use]
pub fn flaws_of<T: Serialize + DeserializeOwned>(is_cautious: bool) -> Vec<String> {
    let (mut flaws, layout) = (BTreeSet::new(), layout_of::<T>());
    for_each_part(&layout, &mut |samples| {
        samples.is_cautious = is_cautious;
        samples.value::<T>().map(|value| flaws.extend(flaw(&layout, &value))).is_some()
    });
    flaws.into_iter().map(|flaw| format!("in `{}`, {flaw}", type_name::<T>())).collect()
}

fn flaw<T: Serialize + DeserializeOwned>(layout: &Layout, value: &T) -> Option<String> {
    let copy = codec::encode(value).ok().and_then(|bytes| codec::decode::<T>(&bytes).ok());
    if copy.is_some_and(|copy| codec::have_same_outline(value, &copy)) {
        return None;
    }
    // The byte after the value reveals a last field that is left out.
    match codec::encode_for(&layout.nodes, &(value, 0_u8)) {
        // Any other error is the type's own objection to the sample.
        Err(why) => why.contains("skip").then_some(why),
        Ok(_) => difference(layout, value).map(|rest| {
            format!(
                "`Serialize` and `Deserialize` disagree at value{rest}; replace `skip_serializing` \
                 and `skip_deserializing` by `skip`"
            )
        }),
    }
}
