//! Photos from which the page removes the location.

use telegraph_interface::picture::location::{is_photo, remove};

/// Exif with an orientation, and four bytes that have to go.
const EXIF: &[u8] = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0here";

/// Cleans a photo. A second pass finds nothing more to remove.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let Some(clean) = remove(bytes.to_vec()) else { return false };
    assert!(is_photo(bytes) && is_photo(&clean));
    assert!(remove(clean.clone()).is_none_or(|again| again == clean));
    true
}

/// Returns the structures of a JPEG, a PNG, a WebP and a HEIC.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let jpeg = [b"\xff\xd8\xff\xe1\0\x26Exif\0\0", EXIF, b"\xff\xda\0\x02pixels\xff\xd9"];
    let png = [b"\x89PNG\r\n\x1a\n\0\0\0\x1eeXIf", EXIF, b"....\0\0\0\0IEND...."];
    let webp = [b"RIFF\x34\0\0\0WEBPVP8X\x02\0\0\0\x08\0EXIF\x1e\0\0\0", EXIF];
    let heic: [&[u8]; 4] = [
        b"\0\0\0\x0cftypheic\0\0\0\x0emdatpixels\0\0\0\x4cmeta\0\0\0\0",
        b"\0\0\0\x22iinf\0\0\0\0\0\x01\0\0\0\x14infe\x02\0\0\0\0\x01\0\0hvc1",
        b"\0\0\0\x1eiloc\0\0\0\0\x44\0\0\x01",
        b"\0\x01\0\0\0\x01\0\0\0\x14\0\0\0\x06",
    ];
    vec![jpeg.concat(), png.concat(), webp.concat(), heic.concat()]
}
