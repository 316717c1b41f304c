//! Removes the location from a photo, without encoding it again.
//!
//! A place can stand in Exif, XMP, IPTC, a maker's notes, a comment, a preview or an appended
//! video. So only the parts that draw the picture are kept, with colour profile and orientation.

mod heif;

use image::metadata::Orientation;

/// Maximum size of a photo. It is held in memory twice.
pub const MAX_PHOTO_BYTES: u64 = 64 << 20;

const JPEG: &[u8] = b"\xff\xd8\xff";
const PNG: &[u8] = b"\x89PNG\r\n\x1a\n";
/// Beginnings of photos that cannot be cleaned: TIFF, cameras' raw formats, JPEG XL and JPEG 2000.
const OTHERS: [&[u8]; 12] = [
    b"II*\0",
    b"MM\0*",
    b"II+\0",
    b"MM\0+",
    b"IIRO",
    b"IIRS",
    b"MMOR",
    b"IIU\0",
    b"FUJIFILMCCD",
    b"FOVb",
    b"\0\0\0\x0cJXL ",
    b"\0\0\0\x0cjP  ",
];
const EXIF: &[u8] = b"Exif\0\0";

/// Returns `true` if a file that begins with these bytes, 64 or more, is in a format for photos.
pub fn is_photo(head: &[u8]) -> bool {
    [JPEG, PNG].iter().chain(&OTHERS).any(|it| head.starts_with(it))
        || is_webp(head)
        || heif::has_brand(head)
}

/// Returns a JPEG, PNG, WebP, HEIC or AVIF without its metadata. Returns `None` for another format,
/// and if any of the structure is not understood.
pub fn remove(photo: Vec<u8>) -> Option<Vec<u8>> {
    match &photo {
        it if it.starts_with(JPEG) => jpeg(it),
        it if it.starts_with(PNG) => png(it),
        it if is_webp(it) => webp(it),
        it if heif::has_brand(it) => heif::clean(it),
        _ => None,
    }
}

fn is_webp(head: &[u8]) -> bool {
    head.starts_with(b"RIFF") && head.get(8..12) == Some(b"WEBP")
}

/// Returns Exif data with nothing but the orientation of `exif`, if that has one.
fn orientation_only(exif: &[u8]) -> Option<Vec<u8>> {
    // The header of TIFF, and a directory with one entry: tag 0x112, one number of 16 bits.
    const START: &[u8] = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0";
    let orientation = Orientation::from_exif_chunk(exif.strip_prefix(EXIF).unwrap_or(exif))?;
    Some([START, &[orientation.to_exif()], &[0; 6]].concat())
}

/// Copies the segments of the first image (ITU-T T.81, annex B).
fn jpeg(photo: &[u8]) -> Option<Vec<u8>> {
    const SCAN: u8 = 0xda;
    const END: u8 = 0xd9;
    let (mut clean, mut rest) = (photo[..2].to_vec(), &photo[2..]);
    loop {
        while rest.starts_with(&[0xff, 0xff]) {
            rest = &rest[1..];
        }
        let &[0xff, marker] = rest.split_off(..2)? else { return None };
        if marker == END {
            clean.extend([0xff, END]);
            return Some(clean);
        }
        let length = usize::from(u16::from_be_bytes(*rest.first_chunk()?));
        let data = rest.split_off(..length)?.get(2..)?;
        let kept = match marker {
            // The zeros are the size of the thumbnail.
            0xe0 if data.starts_with(b"JFIF\0") => Some([data.get(..12)?, &[0, 0]].concat()),
            0xe1 if data.starts_with(EXIF) => orientation_only(data).map(|it| [EXIF, &it].concat()),
            0xe2 if data.starts_with(b"ICC_PROFILE\0") => Some(data.to_vec()),
            0xee if data.starts_with(b"Adobe") => Some(data.get(..12)?.to_vec()),
            // Data of other applications, and comments.
            0xe0..=0xef | 0xfe => None,
            // Frames, tables and scans.
            0xc0..=0xcf | SCAN..=0xdf => Some(data.to_vec()),
            _ => return None,
        };
        if let Some(data) = kept {
            clean.extend([0xff, marker]);
            clean.extend(u16::try_from(data.len() + 2).ok()?.to_be_bytes());
            clean.extend(data);
        }
        if marker == SCAN {
            // Stuffing, restarts and fill bytes belong to the scan.
            let ends = |it: &[u8]| it[0] == 0xff && !matches!(it[1], 0 | 0xd0..=0xd7 | 0xff);
            let length = rest.windows(2).position(ends)?;
            clean.extend(rest.split_off(..length)?);
        }
    }
}

/// Copies the chunks for pixels, colours and animation.
fn png(photo: &[u8]) -> Option<Vec<u8>> {
    let (mut clean, mut rest) = (PNG.to_vec(), &photo[PNG.len()..]);
    loop {
        let length = u32::from_be_bytes(*rest.first_chunk()?) as usize;
        let chunk = rest.split_off(..length.checked_add(12)?)?;
        match &chunk[4..8] {
            b"IEND" if length == 0 => {
                clean.extend(chunk);
                return Some(clean);
            }
            b"IHDR" | b"PLTE" | b"IDAT" | b"tRNS" | b"cHRM" | b"gAMA" | b"iCCP" | b"sBIT"
            | b"sRGB" | b"cICP" | b"mDCV" | b"cLLI" | b"bKGD" | b"pHYs" | b"acTL" | b"fcTL"
            | b"fdAT" => clean.extend(chunk),
            kind @ b"eXIf" => {
                let Some(exif) = orientation_only(&chunk[8..8 + length]) else { continue };
                let body = [kind, &exif].concat();
                clean.extend((exif.len() as u32).to_be_bytes());
                clean.extend(&body);
                clean.extend(crc32fast::hash(&body).to_be_bytes());
            }
            // A small first letter marks a chunk that decoders can do without.
            [b'a'..=b'z', ..] => {}
            _ => return None,
        }
    }
}

/// Copies the chunks for pixels, colours and animation (RFC 9649).
fn webp(photo: &[u8]) -> Option<Vec<u8>> {
    const HAS_EXIF: u8 = 8;
    const HAS_XMP: u8 = 4;
    let length_of =
        |chunk: &[u8]| Some(u32::from_le_bytes(*chunk.get(4..)?.first_chunk()?) as usize);
    let mut rest = photo[8..].get(4..length_of(photo)?)?;
    let (mut clean, mut exif) = (photo[..12].to_vec(), None);
    while !rest.is_empty() {
        let length = length_of(rest)?;
        let chunk = rest.split_off(..length.checked_add(8 + length % 2)?)?;
        match &chunk[..4] {
            b"VP8X" | b"VP8 " | b"VP8L" | b"ALPH" | b"ICCP" | b"ANIM" | b"ANMF" => {
                clean.extend(chunk)
            }
            b"EXIF" => exif = orientation_only(&chunk[8..]),
            _ => {}
        }
    }
    if clean.get(12..16)? == b"VP8X" {
        let flags = clean.get_mut(20)?;
        *flags &= !(HAS_EXIF | HAS_XMP);
        if let Some(exif) = exif {
            *flags |= HAS_EXIF;
            clean.extend(b"EXIF");
            clean.extend((exif.len() as u32).to_le_bytes());
            clean.extend(exif);
        }
    }
    let length = u32::try_from(clean.len() - 8).ok()?;
    clean[4..8].copy_from_slice(&length.to_le_bytes());
    Some(clean)
}

#[cfg(test)]
mod tests;
