//! HEIC and AVIF (ISO/IEC 23008-12). Their parts refer to positions in the file, so nothing is
//! moved: what is no picture becomes zeros. Orientation and colours are properties, which stay.

use std::collections::HashSet;
use std::ops::Range;

/// Brands of pictures, of their sequences, and of Canon's raw format.
const BRANDS: [&[u8]; 8] = [b"mif1", b"mif2", b"msf1", b"heic", b"heix", b"avif", b"avis", b"crx "];
/// Type that readers skip, as a box and as an item.
const FREE: &[u8] = b"free";
/// Maximum number of boxes in one, and of extents. A photo has some hundred tiles at most.
const MAX_PARTS: usize = 1 << 16;

/// Box of the file.
struct Part<'a> {
    kind: &'a [u8],
    header: &'a [u8],
    body: &'a [u8],
}

/// Copy of a photo that begins as zeros. Its methods take slices of the photo.
struct Cleaned<'a> {
    photo: &'a [u8],
    bytes: Vec<u8>,
}

pub(super) fn has_brand(head: &[u8]) -> bool {
    let length = head.first_chunk().map_or(0, |it| u32::from_be_bytes(*it) as usize);
    head.get(4..8) == Some(b"ftyp")
        && head.chunks(4).take(length / 4).any(|it| BRANDS.contains(&it))
}

pub(super) fn clean(photo: &[u8]) -> Option<Vec<u8>> {
    let (mut copy, top) = (Cleaned { photo, bytes: vec![0; photo.len()] }, parts(photo)?);
    let (version, meta) = body_of(&top, b"meta")?.split_at_checked(4)?;
    let meta = parts(meta)?;
    copy.keep(version);
    for part in top.iter().chain(&meta) {
        copy.keep(part.header);
        match part.kind {
            b"ftyp" | b"hdlr" | b"dinf" | b"pitm" | b"iinf" | b"iref" | b"iprp" | b"iloc"
            | b"grpl" => copy.keep(part.body),
            b"meta" | b"mdat" | b"idat" => {}
            // The tracks of a sequence have metadata of their own.
            b"moov" => return None,
            kind => copy.replace(kind, FREE),
        }
    }
    let pictures = copy.sort_items(body_of(&meta, b"iinf")?)?;
    let mut room = photo.len();
    for (item, method, range) in extents(body_of(&meta, b"iloc")?)? {
        if pictures.contains(&item) {
            let source = match method {
                0 => photo,
                1 => body_of(&meta, b"idat")?,
                _ => return None,
            };
            room = room.checked_sub(range.len())?;
            // A length of 0 stands for the whole file.
            copy.keep(source.get(range).filter(|it| !it.is_empty())?);
        }
    }
    Some(copy.bytes)
}

impl Cleaned<'_> {
    fn keep(&mut self, part: &[u8]) {
        self.replace(part, part);
    }

    fn replace(&mut self, part: &[u8], new: &[u8]) {
        let at = part.as_ptr().addr() - self.photo.as_ptr().addr();
        self.bytes[at..at + part.len()].copy_from_slice(new);
    }

    /// Returns the items that are pictures, and marks those with metadata as free.
    fn sort_items(&mut self, list: &[u8]) -> Option<HashSet<usize>> {
        let mut pictures = HashSet::new();
        for Part { mut body, .. } in parts(list.get(if *list.first()? == 0 { 6 } else { 8 }..)?)? {
            let item = match body.split_off(..4)?[0] {
                2 => number(&mut body, 2)?,
                3 => number(&mut body, 4)?,
                _ => return None,
            };
            match body.get(2..6)? {
                b"hvc1" | b"av01" | b"grid" | b"iovl" | b"iden" | b"tmap" => {
                    pictures.insert(item);
                }
                kind @ (b"Exif" | b"mime" | b"uri " | b"free") => self.replace(kind, FREE),
                _ => return None,
            }
        }
        Some(pictures)
    }
}

/// Reads the box `iloc`: item, method of construction and position of each piece of data.
fn extents(mut rest: &[u8]) -> Option<Vec<(usize, usize, Range<usize>)>> {
    let &[version @ 0..=2, _, _, _, first, second] = rest.split_off(..6)? else { return None };
    let (offset_size, length_size, base_size) = (first >> 4, first & 15, second >> 4);
    let (method_size, index_size) = if version == 0 { (0, 0) } else { (2, second & 15) };
    let id_size = if version == 2 { 4 } else { 2 };
    let (mut next, mut found) = (|size| number(&mut rest, size), Vec::new());
    for _ in 0..next(id_size)? {
        let (item, method) = (next(id_size)?, next(method_size)?);
        let (other_file, base) = (next(2)?, next(base_size)?);
        for _ in 0..next(2)? {
            next(index_size)?;
            let start = base.checked_add(next(offset_size)?)?;
            found.push((item, method, start..start.checked_add(next(length_size)?)?));
        }
        if other_file != 0 || found.len() > MAX_PARTS {
            return None;
        }
    }
    Some(found)
}

fn parts(mut rest: &[u8]) -> Option<Vec<Part<'_>>> {
    let mut found = Vec::new();
    while !rest.is_empty() && found.len() < MAX_PARTS {
        let mut fields = rest;
        let (length, kind) = (number(&mut fields, 4)?, fields.split_off(..4)?);
        let (length, header_length) = match length {
            0 => (rest.len(), 8),
            1 => (number(&mut fields, 8)?, 16),
            _ => (length, 8),
        };
        let (header, body) = rest.split_off(..length)?.split_at_checked(header_length)?;
        found.push(Part { kind, header, body });
    }
    rest.is_empty().then_some(found)
}

fn body_of<'a>(parts: &[Part<'a>], kind: &[u8]) -> Option<&'a [u8]> {
    parts.iter().find(|it| it.kind == kind).map(|it| it.body)
}

/// Takes a big-endian number of `size` bytes.
fn number(rest: &mut &[u8], size: u8) -> Option<usize> {
    let bytes = rest.split_off(..usize::from(size))?;
    bytes.iter().try_fold(0_usize, |sum, it| Some(sum.checked_mul(256)? + usize::from(*it)))
}
