//! Identifies the program that this process runs.

use std::fs::File;
use std::io::{self, Read as _};
use std::sync::OnceLock;

const BLOCK_BYTES: usize = 256 << 10;

/// Returns the CRC32C of the program's file; 0 if the file cannot be read. Only the first call in a
/// process reads the file, and blocks.
pub fn checksum() -> u32 {
    static CHECKSUM: OnceLock<u32> = OnceLock::new();
    *CHECKSUM.get_or_init(|| {
        read().unwrap_or_else(|error| {
            tracing::warn!(
                %error,
                "cannot read this program's own file, so differing replies of replicas will not \
                 be noticed; make the file readable"
            );
            0
        })
    })
}

/// Opens the file that this process runs. An upgrade may have put another one at its path, which
/// only Linux lets us get around.
fn open() -> io::Result<File> {
    File::open("/proc/self/exe").or_else(|_| File::open(std::env::current_exe()?))
}

fn read() -> io::Result<u32> {
    let mut file = open()?;
    let (mut block, mut checksum) = (vec![0; BLOCK_BYTES], 0);
    loop {
        match file.read(&mut block)? {
            0 => return Ok(checksum),
            length => {
                checksum = crc32c::crc32c_append(checksum, block.get(..length).unwrap_or(&[]));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_knows_itself() {
        let whole = std::fs::read(std::env::current_exe().unwrap()).unwrap();
        assert_eq!(checksum(), crc32c::crc32c(&whole));
    }
}
