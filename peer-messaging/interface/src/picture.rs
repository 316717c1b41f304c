//! Small copies of pictures. They are decoded in memory, within limits, and only after their
//! acceptance. The bytes decide the format, never the name.

pub mod location;

use std::io::{BufRead, Cursor, Read, Seek};

use image::codecs::jpeg::JpegEncoder;
use image::{DynamicImage, ImageDecoder, ImageEncoder, ImageReader, Limits, RgbImage};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_sdk::error::ClientError;

use crate::memory;
use crate::response::command_error::failure;

/// Maximum size of a picture in bytes: as a file, and decoded.
pub(crate) const MAX_FILE_BYTES: u64 = 64 << 20;
const MAX_DECODED_BYTES: u64 = 256 << 20;
/// Maximum number of pixels that a browser is given. It covers a camera of 50 megapixels.
const MAX_PIXELS: u64 = 52_000_000;
/// Maximum size of a thumbnail in pixels. A character shows two, one above the other.
const THUMBNAIL: (u32, u32) = (72, 48);
/// Maximum size of a preview: the web UI's room for a picture, at two pixels for each of CSS.
const PREVIEW: (u32, u32) = (576, 640);
const PREVIEW_QUALITY: u8 = 75;
/// Maximum size of a preview's colour profile. Those of cameras and phones are far smaller.
const MAX_PROFILE_BYTES: usize = 64 << 10;

/// Small copy of a picture.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Thumbnail {
    /// Rows of pixels from the top, each red, green and blue.
    rows: Vec<Vec<[u8; 3]>>,
}

/// Returns media type, width and height as it is shown, if the file is a picture.
pub(crate) fn describe(file: impl BufRead + Seek) -> Option<(&'static str, (u32, u32))> {
    let reader = reader(file)?;
    let (media_type, mut decoder) = (reader.format()?.to_mime_type(), reader.into_decoder().ok()?);
    let (width, height) = decoder.dimensions();
    // These four orientations of Exif turn a picture by a quarter.
    let is_turned = decoder.orientation().is_ok_and(|it| (5..=8).contains(&it.to_exif()));
    Some((media_type, if is_turned { (height, width) } else { (width, height) }))
}

/// Returns `true` if a file is a PNG, JPEG, GIF or WebP whose own header, unlike its offer, shows
/// that a browser can afford to draw it.
pub fn is_displayable(file: &[u8]) -> bool {
    describe(Cursor::new(file)).is_some_and(|(media_type, size)| {
        let size = if media_type == "image/gif" { gif_canvas(file, size) } else { Some(size) };
        size.is_some_and(is_within_bounds)
    })
}

pub(crate) fn is_within_bounds((width, height): (u32, u32)) -> bool {
    (1..=MAX_PIXELS).contains(&(u64::from(width) * u64::from(height)))
}

/// Returns the stated size of a GIF, enlarged for its first frame as browsers do.
fn gif_canvas(file: &[u8], (width, height): (u32, u32)) -> Option<(u32, u32)> {
    let flags = *file.get(10)?;
    let palette_bytes = if flags & 0x80 == 0 { 0 } else { 6_usize << (flags & 7) };
    let mut rest = file.get(13 + palette_bytes..)?;
    while let [b'!', _label, blocks @ ..] = rest {
        rest = blocks;
        while let length @ 1.. = *rest.split_off_first()? {
            rest = rest.get(usize::from(length)..)?;
        }
    }
    let frame = rest.strip_prefix(b",")?.get(..8)?;
    let field = |at: usize| u32::from(u16::from_le_bytes([frame[at], frame[at + 1]]));
    Some((width.max(field(0) + field(4)), height.max(field(2) + field(6))))
}

fn reader<R: BufRead + Seek>(file: R) -> Option<ImageReader<R>> {
    let (mut reader, mut limits) =
        (ImageReader::new(file).with_guessed_format().ok()?, Limits::default());
    limits.max_alloc = Some(MAX_DECODED_BYTES);
    (limits.max_image_width, limits.max_image_height) = (Some(1 << 15), Some(1 << 15));
    reader.limits(limits);
    Some(reader)
}

/// Returns a JPEG of a picture for the history of the web UI. Blocks.
pub fn preview(file: impl Read) -> Result<Vec<u8>, ClientError> {
    let (small, profile) = shrink(file, PREVIEW)?;
    let mut jpeg = Vec::new();
    let mut encoder = JpegEncoder::new_with_quality(&mut jpeg, PREVIEW_QUALITY);
    // The header names the colour space. A profile for grey or CMYK does not fit the new pixels.
    if profile.get(16..20) == Some(b"RGB ") && profile.len() <= MAX_PROFILE_BYTES {
        encoder.set_icc_profile(profile).map_err(|_| ClientError::NotAPicture)?;
    }
    let encoded = encoder.encode_image(&small);
    encoded.map(|()| jpeg).map_err(|_| ClientError::NotAPicture)
}

/// Decodes a picture, or the first frame of an animation, and fits it into a width and a height.
/// Also returns its ICC profile, which may be empty.
fn shrink(file: impl Read, size: (u32, u32)) -> Result<(RgbImage, Vec<u8>), ClientError> {
    let mut bytes = Vec::new();
    let length = file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes).ok();
    let mut decoder = length
        .filter(|it| *it as u64 <= MAX_FILE_BYTES)
        .and_then(|_| reader(Cursor::new(bytes))?.into_decoder().ok())
        .filter(|it| (1..=MAX_DECODED_BYTES).contains(&it.total_bytes()))
        .ok_or(ClientError::NotAPicture)?;
    // Turning a picture makes a copy of it.
    let _claim = memory::claim(2 * decoder.total_bytes()).map_err(failure)?;
    let profile = decoder.icc_profile().ok().flatten().unwrap_or_default();
    Ok((decode(decoder, size).ok_or(ClientError::NotAPicture)?, profile))
}

fn decode(mut decoder: impl ImageDecoder, (width, height): (u32, u32)) -> Option<RgbImage> {
    let orientation = decoder.orientation().ok()?;
    let mut picture = DynamicImage::from_decoder(decoder).ok()?;
    picture.apply_orientation(orientation);
    let small =
        picture.thumbnail(width.min(picture.width()), height.min(picture.height())).into_rgba8();
    let on_white = |[red, green, blue, alpha]: [u8; 4]| {
        [red, green, blue].map(|it| 255 - (u16::from(255 - it) * u16::from(alpha) / 255) as u8)
    };
    Some(RgbImage::from_fn(small.width(), small.height(), |x, y| on_white(small[(x, y)].0).into()))
}

impl Thumbnail {
    /// Decodes a picture for a terminal. Blocks.
    pub(crate) fn of(file: impl Read) -> Result<Self, ClientError> {
        let (small, _) = shrink(file, THUMBNAIL)?;
        Ok(Self { rows: small.rows().map(|row| row.map(|pixel| pixel.0).collect()).collect() })
    }

    pub fn rows(&self) -> &[Vec<[u8; 3]>] {
        &self.rows
    }

    /// Draws with half blocks in direct colour (ITU-T T.416), or with shades.
    pub(crate) fn draw(&self, in_colour: bool) -> String {
        let cell = |(top, bottom): (&[u8; 3], &[u8; 3])| {
            let colour = |[red, green, blue]: [u8; 3]| format!("2;{red};{green};{blue}");
            let light: usize = top.iter().chain(bottom).copied().map(usize::from).sum();
            match in_colour {
                true => format!("\x1b[38;{};48;{}m▀", colour(*top), colour(*bottom)),
                false => [" ", "░", "▒", "▓", "█"][light * 5 / (6 * 256)].to_owned(),
            }
        };
        let end = if in_colour { "\x1b[0m" } else { "" };
        let line = |pair: &[Vec<[u8; 3]>]| {
            pair[0].iter().zip(&pair[pair.len() - 1]).map(cell).collect::<String>() + end
        };
        self.rows.chunks(2).map(line).collect::<Vec<_>>().join("\n")
    }
}

#[cfg(test)]
mod tests {
    use image::{ImageFormat, RgbImage};

    use super::*;

    #[test]
    fn a_preview_keeps_a_colour_profile_that_fits_its_pixels() {
        for (space, length, is_kept) in
            [(b"RGB ", 536, true), (b"CMYK", 536, false), (b"RGB ", 1 << 20, false)]
        {
            let mut profile = vec![7; length];
            profile[16..20].copy_from_slice(space);
            let mut photo = Vec::new();
            let mut encoder = JpegEncoder::new(&mut photo);
            encoder.set_icc_profile(profile.clone()).unwrap();
            encoder.encode_image(&RgbImage::new(8, 8)).unwrap();

            let small = Cursor::new(preview(photo.as_slice()).unwrap());
            let kept = reader(small).unwrap().into_decoder().unwrap().icc_profile().unwrap();
            assert_eq!(kept, is_kept.then_some(profile));
        }
    }

    #[test]
    fn a_small_file_with_a_huge_canvas_or_frame_is_not_displayable() {
        let gif = |canvas: [u8; 4], frame: [u8; 4]| {
            let (palette, pixels) = (b"\x80\0\0aaabbb,\0\0\0\0", b"\0\x02\x02D\x01\0;");
            is_displayable(&[b"GIF89a".as_slice(), &canvas, palette, &frame, pixels].concat())
        };
        let (small, huge) = ([1, 0, 1, 0], [0, 40, 0, 40]);
        assert!(gif(small, small) && !gif(huge, small) && !gif(small, huge));
        assert!(!is_displayable(b"<svg/>"));
    }

    #[test]
    fn pictures_of_each_format_are_drawn_and_other_files_are_not() {
        let halves = RgbImage::from_fn(144, 8, |x, _| [if x < 72 { 0 } else { 255 }; 3].into());
        for format in [ImageFormat::Png, ImageFormat::Jpeg, ImageFormat::Gif, ImageFormat::WebP] {
            let mut file = Cursor::new(Vec::new());
            halves.write_to(&mut file, format).unwrap();
            let bytes = file.into_inner();
            assert_eq!(describe(Cursor::new(&bytes)), Some((format.to_mime_type(), (144, 8))));
            assert!(is_displayable(&bytes) && !is_displayable(&bytes[..12]));
            let line = " ".repeat(36) + &"█".repeat(36);
            assert_eq!(
                Thumbnail::of(bytes.as_slice()).unwrap().draw(false),
                format!("{line}\n{line}")
            );
            assert_eq!(Thumbnail::of(&bytes[..12]).ok(), None);
        }
        assert_eq!(Thumbnail::of(b"a text".as_slice()).ok(), None);
    }
}
