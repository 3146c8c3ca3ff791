//! The caller's span, from the headers of W3C Trace Context.

use std::sync::Arc;

use http::HeaderMap;

/// In bytes. The specification lets a server drop a longer state.
const STATE_MAX: usize = 512;

#[derive(Debug, PartialEq, Eq)]
pub struct TraceParent {
    pub(super) trace_id: u128,
    pub(super) span_id: u64,
    pub(super) is_sampled: bool,
    pub(super) state: Option<Arc<str>>,
}

impl TraceParent {
    /// `None` if the header is missing or wrong. The call then begins a new trace.
    pub fn read(headers: &HeaderMap) -> Option<Self> {
        let text = |name| headers.get(name)?.to_str().ok();
        Self::parse(text("traceparent")?, text("tracestate"))
    }

    /// As [`Self::read`], from the values of the two headers.
    pub fn parse(parent: &str, state: Option<&str>) -> Option<Self> {
        let mut fields = parent.split('-');
        let mut number = |length| {
            let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
            let field =
                fields.next().filter(|it| it.len() == length && it.bytes().all(is_digit))?;
            u128::from_str_radix(field, 16).ok()
        };
        let (version, trace_id, span_id, flags) =
            (number(2)?, number(32)?, number(16)?, number(2)?);
        // Only later versions may have more fields.
        if version == 0xff || trace_id == 0 || span_id == 0 || version == 0 && fields.count() > 0 {
            return None;
        }
        let state = state.filter(|state| state.len() <= STATE_MAX).map(Arc::from);
        Some(Self {
            trace_id,
            span_id: span_id.try_into().ok()?,
            is_sampled: flags & 1 == 1,
            state,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_valid_header_counts() {
        let read = |value: &str| {
            let name = http::HeaderName::from_static("traceparent");
            let headers = HeaderMap::from_iter([(name, value.parse().unwrap())]);
            TraceParent::read(&headers).map(|it| (it.trace_id, it.span_id, it.is_sampled))
        };
        let ids = format!("{:032x}-{:016x}", 0xab, 0xcd);
        assert_eq!(read(&format!("00-{ids}-03")), Some((0xab, 0xcd, true)));
        assert_eq!(read(&format!("01-{ids}-02-more")), Some((0xab, 0xcd, false)));
        for wrong in [
            format!("ff-{ids}-01"),
            format!("00-{ids}-01-more"),
            format!("00-{ids}-+1"),
            format!("00-{ids}"),
            format!("00-{}-01", ids.to_uppercase()),
            format!("00-{}-01", ids.replace("ab", "00")),
            format!("00-{}-01", ids.replace("cd", "00")),
        ] {
            assert_eq!(read(&wrong), None, "{wrong}");
        }
    }
}
