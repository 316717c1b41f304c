//! Bodies of requests to raft-core-host, and its token file.

use std::fs;

use raft_core_host::internal::fuzzing;
use raft_core_wire::codec;

use crate::input::{Input, seed};
use crate::targets::typed::{Tree, tree};

/// The only part is a token file if `kind` is odd. Otherwise it is a body, which must mean what it
/// means to serde_json, and reach the log unchanged.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let input = Input::read(bytes);
    let content = input.part(0);
    if input.kind % 2 == 1 {
        let directory = tempfile::tempdir().expect("there is room for temporary files");
        let file = directory.path().join("tokens");
        fs::write(&file, content).expect("there is room for temporary files");
        return fuzzing::token_file(&file);
    }
    let command = fuzzing::body::<Tree>(&content);
    let json = content.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&content[..]);
    fuzzing::canonical_form(json);
    if let Ok(json) = str::from_utf8(json) {
        assert_eq!(command, serde_json::from_str::<Tree>(json).ok());
    }
    let Some(command) = command else { return false };
    let encoded = codec::encode(&command).expect("a decoded command is encodable");
    assert_eq!(codec::decode::<Tree>(&encoded), Ok(command));
    true
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let json = serde_json::to_string(&tree()).expect("a tree is JSON");
    let [old, new] = ["0a", "1b"].map(|it| it.repeat(32));
    let file = format!("\u{feff}# note\r\nshop commands,queries {old}\nshop,metrics,{new} # new\n");
    let utf16 = Vec::from_iter(file.encode_utf16().flat_map(u16::to_le_bytes));
    vec![seed(0, [format!("\u{feff}{json}")]), seed(0, [json]), seed(1, [file]), seed(1, [utf16])]
}
