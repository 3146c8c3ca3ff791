//! Unpacks the body of an HTTP request or response.

use std::io::Read as _;

use bytes::Bytes;
use http::HeaderMap;
use http::header::CONTENT_ENCODING;

use crate::offload;

/// The first bytes of gzip.
const MAGIC: [u8; 2] = [0x1f, 0x8b];

#[derive(Debug, thiserror::Error)]
pub enum UnpackError {
    #[error("the body has the Content-Encoding {0}, and the server only reads gzip")]
    Unknown(String),
    #[error("the body is not valid gzip: {0}")]
    Damaged(std::io::Error),
    #[error("the unpacked body has more than {0} bytes")]
    TooLarge(usize),
}

/// Undoes the `Content-Encoding` of a body, if it has one.
pub async fn unpack(
    headers: &HeaderMap,
    body: Bytes,
    size_max: usize,
) -> Result<Bytes, UnpackError> {
    let Some(encoding) = headers.get(CONTENT_ENCODING).filter(|_| !body.is_empty()) else {
        return Ok(body);
    };
    match String::from_utf8_lossy(encoding.as_bytes()).trim().to_ascii_lowercase().as_str() {
        // A proxy may have unpacked it, and left the header.
        "gzip" | "x-gzip" if !body.starts_with(&MAGIC) => Ok(body),
        // A small body may be a large one when it is unpacked.
        "gzip" | "x-gzip" => offload::WIRE.run(size_max, move || gunzip(&body, size_max)).await,
        other @ ("br" | "deflate" | "zstd" | "compress") => Err(UnpackError::Unknown(other.into())),
        // `identity`, or a mistake of the sender, such as `utf-8`.
        _ => Ok(body),
    }
}

fn gunzip(body: &[u8], size_max: usize) -> Result<Bytes, UnpackError> {
    let mut unpacked = Vec::new();
    let mut decoder = flate2::read::MultiGzDecoder::new(body).take(size_max as u64 + 1);
    decoder.read_to_end(&mut unpacked).map_err(UnpackError::Damaged)?;
    if unpacked.len() > size_max {
        return Err(UnpackError::TooLarge(size_max));
    }
    Ok(unpacked.into())
}
