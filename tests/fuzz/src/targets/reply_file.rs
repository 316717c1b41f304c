//! A file of the reply store. `kind` is the salt, and each part is a record without its checksum.

use prost::Message as _;

use crate::input::Input;

pub(crate) fn run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let mut file = Vec::new();
    for record in &input.parts {
        file.extend(crc32c::crc32c_append(input.kind, record).to_be_bytes());
        file.extend_from_slice(record);
    }
    raft_core::internal::fuzzing::reply_file(input.kind, &input.damaged(file).into())
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let record = |index: u64, length: u32, reply: &str| {
        let position = [index.min(1), index].map(u64::to_be_bytes);
        [position.as_flattened(), &length.to_be_bytes(), reply.as_bytes()].concat()
    };
    let input = Input::of(7, [record(1, 4, "done"), record(2, u32::MAX, ""), record(3, 0, "")]);
    let first_byte = crc32c::crc32c_append(input.kind, &input.part(0)).to_be_bytes()[0];
    // The record at T0-I0 names the build and the origin.
    let with_author = Input::of(7, [record(0, 8, "12345678"), record(1, 4, "done")]);
    vec![with_author.encode_to_vec(), input.encode_to_vec(), input.damageable(first_byte)]
}
