//! Tests with photos that have a canary wherever a place can stand.

use std::fs;
use std::io::Cursor;
use std::path::Path;
use std::process::Command;

use image::codecs::jpeg::JpegEncoder;
use image::codecs::png::PngEncoder;
use image::codecs::webp::WebPEncoder;
use image::{ImageDecoder, ImageEncoder, ImageReader, RgbImage};

use super::*;

/// Exif of a photo that is turned by 90 degrees, in both byte orders.
const TURNED: [&[u8]; 2] = [
    b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0canary",
    b"II*\0\x08\0\0\0\x01\0\x12\x01\x03\0\x01\0\0\0\x06\0\0\0\0\0\0\0canary",
];

fn has(file: &[u8], word: &str) -> bool {
    String::from_utf8_lossy(file).contains(word)
}

fn encode(mut encoder: impl ImageEncoder, exif: &[u8]) {
    encoder.set_exif_metadata(exif.into()).unwrap();
    encoder.set_icc_profile(b"colours".into()).unwrap();
    let pixels = RgbImage::from_fn(16, 8, |x, y| [(x * y * 37) as u8; 3].into());
    pixels.write_with_encoder(encoder).unwrap();
}

fn photos(exif: &[u8]) -> [Vec<u8>; 3] {
    let (mut jpeg, mut png, mut webp) = (Vec::new(), Vec::new(), Vec::new());
    encode(JpegEncoder::new(&mut jpeg), exif);
    encode(PngEncoder::new(&mut png), exif);
    encode(WebPEncoder::new_lossless(&mut webp), exif);
    jpeg.splice(2..2, *b"\xff\xe1\0\x08canary\xff\xed\0\x08canary");
    jpeg.splice(jpeg.len() - 2.., *b"\xff\xfe\0\x08canary\xff\xd9");
    png.splice(png.len() - 12..png.len() - 12, *b"\0\0\0\x06tEXtcanary\0\0\0\0");
    webp.extend(b"XMP \x06\0\0\0canary");
    let length = webp.len() as u32 - 8;
    webp[4..8].copy_from_slice(&length.to_le_bytes());
    [jpeg, png, webp]
}

/// Returns the structure of a HEIC with a picture, Exif, and a further box.
fn heic(further: &[u8]) -> Vec<u8> {
    let part = |kind: &[u8], body: &[u8]| [&[0, 0, 0, body.len() as u8 + 8], kind, body].concat();
    let item = |id, kind: &[u8]| part(b"infe", &[&[2, 0, 0, 0, 0, id, 0, 0], kind].concat());
    let place = |id, at| vec![0, id, 0, 0, 0, 1, 0, 0, 0, at, 0, 0, 0, 6];
    let items = [vec![0, 0, 0, 0, 0, 2], item(1, b"hvc1"), item(2, b"Exif")].concat();
    let places = [vec![0, 0, 0, 0, 0x44, 0, 0, 2], place(1, 20), place(2, 26)].concat();
    let meta = [vec![0; 4], part(b"iinf", &items), part(b"iloc", &places)].concat();
    let data = part(b"mdat", b"pixelscanary");
    [part(b"ftyp", b"heic"), data, part(further, b"canary"), part(b"meta", &meta)].concat()
}

#[test]
fn only_pixels_orientation_and_colours_stay() {
    for photo in TURNED.into_iter().flat_map(photos) {
        let clean = remove(photo.repeat(2)).unwrap();
        assert!(is_photo(&photo[..64]) && !has(&clean, "canary"));
        let reader = ImageReader::new(Cursor::new(&clean)).with_guessed_format().unwrap();
        let mut decoder = reader.into_decoder().unwrap();
        assert_eq!(decoder.orientation().unwrap(), Orientation::Rotate90);
        assert_eq!(decoder.icc_profile().unwrap().unwrap(), b"colours");
        let [before, after] = [&photo, &clean].map(|it| image::load_from_memory(it).unwrap());
        assert_eq!(before, after);
    }
    let clean = remove(heic(b"mpvd")).unwrap();
    assert!(has(&clean, "pixels") && !has(&clean, "canary"));
}

#[test]
fn what_is_cut_short_or_not_understood_is_refused() {
    for photo in photos(TURNED[0]).into_iter().chain([heic(b"mpvd")]) {
        for at in 0..photo.len() {
            assert_eq!(remove(photo[..at].to_vec()), None);
            for byte in [0, 1, 0xff] {
                let damaged = [&photo[..at], &[byte], &photo[at + 1..]].concat();
                assert!(remove(damaged).is_none_or(|it| it.len() <= photo.len()));
            }
        }
    }
    for photo in [TURNED[0].to_vec(), heic(b"moov")] {
        assert!(is_photo(&photo) && remove(photo).is_none());
    }
    assert!(!is_photo(b"%PDF-1.7") && !is_photo(b"\0\0\0\x10ftypmp42\0\0\0\0"));
}

/// `PHOTOS` may name a folder of further photos with a position, such as those of real phones.
#[test]
#[ignore = "needs exiftool: .ci/run tool-tests"]
fn exiftool_finds_no_position_in_the_copies() {
    let has_position = |path: &Path| {
        let tags = Command::new("exiftool").args(["-ee", "-a", "-s"]).arg(path).output();
        has(&tags.unwrap().stdout, "GPS")
    };
    let folder = tempfile::tempdir().unwrap();
    let mut photos = Vec::new();
    for name in ["photo.jpg", "photo.png", "photo.webp"] {
        let photo = folder.path().join(name);
        RgbImage::new(16, 8).save(&photo).unwrap();
        let position = ["-GPSLatitude=40.4", "-XMP:GPSLongitude=3.7"];
        let written = Command::new("exiftool").args(position).arg(&photo).output().unwrap();
        assert!(written.status.success(), "{written:?}");
        photos.push(photo);
    }
    if let Some(further) = std::env::var_os("PHOTOS") {
        photos.extend(fs::read_dir(further).unwrap().map(|entry| entry.unwrap().path()));
    }
    for photo in photos {
        let copy = folder.path().join("copy");
        fs::write(&copy, remove(fs::read(&photo).unwrap()).unwrap()).unwrap();
        assert!(has_position(&photo) && !has_position(&copy), "{photo:?}");
    }
}
