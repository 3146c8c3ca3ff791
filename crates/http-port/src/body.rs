//! Bodies of JSON as tools and people send them: packed with gzip, saved on Windows, or with curly quotes
//! (docs/reference/input.md#json).

use std::borrow::Cow;

use axum::http::HeaderMap;
use base::gzip::{self, UnpackError};
use base::offload;
use bytes::Bytes;
use rpc::frames;
use text::typed::{self, Mistake};

/// Undoes the `Content-Encoding`, and what a byte-order mark announces. No valid JSON or protobuf begins with such a mark.
pub(crate) async fn decoded(headers: &HeaderMap, body: Bytes) -> Result<Bytes, UnpackError> {
    decoded_within(headers, body, frames::RECEIVE_MAX).await
}

/// As [`decoded`], with another limit for the result.
pub(crate) async fn decoded_within(
    headers: &HeaderMap,
    body: Bytes,
    size_max: usize,
) -> Result<Bytes, UnpackError> {
    let body = gzip::unpack(headers, body, size_max).await?;
    if !matches!(body.first(), Some(0xef | 0xfe | 0xff)) {
        return Ok(body);
    }
    let in_utf8 = move || match typed::utf8(&body) {
        Ok(text) => Bytes::from(text.into_owned()),
        // `text` names the cause.
        Err(_) => body.clone(),
    };
    match offload::JSON.run(size_max, in_utf8).await {
        body if body.len() > size_max => Err(UnpackError::TooLarge(size_max)),
        body => Ok(body),
    }
}

/// Why a decoded body is no text, or no JSON.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BodyError {
    #[error("the body is not UTF-8: it is gzip, so send the header Content-Encoding: gzip")]
    Gzip,
    #[error(
        "the body is not UTF-8: it seems to be UTF-16 without a byte-order mark, so save it as UTF-8"
    )]
    Utf16,
    #[error("the body is not UTF-8: {0}")]
    Encoding(Mistake),
    #[error("the body is not UTF-8: see byte {position}, and save it as UTF-8")]
    Byte { position: usize },
    #[error("the body cannot be read: {0}")]
    Json(Mistake),
}

/// A decoded body as text.
///
/// # Errors
/// What it is instead, and how to send it.
pub(crate) fn text(body: &[u8]) -> Result<&str, BodyError> {
    match (str::from_utf8(body), body) {
        (_, [0x1f, 0x8b, ..]) => Err(BodyError::Gzip),
        (_, [0, 1..=255, ..] | [1..=255, 0, ..]) => Err(BodyError::Utf16),
        (Ok(text), _) => Ok(text),
        (Err(error), _) => match typed::utf8(body) {
            Err(mistake) => Err(BodyError::Encoding(mistake)),
            Ok(_) => Err(BodyError::Byte { position: error.valid_up_to() + 1 }),
        },
    }
}

/// The JSON that is meant with a body which a parser has refused.
///
/// # Errors
/// Where the body is wrong, and a right form.
pub(crate) fn mended(body: &[u8]) -> Result<Cow<'_, str>, BodyError> {
    typed::json(text(body)?).map_err(BodyError::Json)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_byte_order_mark_is_undone() {
        let utf16 = "\u{feff}[\"ü\"]".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for body in [Bytes::from("\u{feff}[\"ü\"]"), Bytes::from("[\"ü\"]"), utf16] {
            assert_eq!(decoded(&HeaderMap::new(), body).await.unwrap(), "[\"ü\"]");
        }
    }

    #[test]
    fn what_is_not_utf8_is_named() {
        for (body, expected) in [
            (&b"\x1f\x8b\x08"[..], "Content-Encoding: gzip"),
            (b"{\0}\0", "UTF-16 without"),
            (b"\xff\xfe\0\0", "UTF-32"),
            (b"\"M\xfcller\"", "byte 3"),
        ] {
            let message = mended(body).unwrap_err().to_string();
            assert!(message.contains(expected), "{message}");
        }
    }
}
