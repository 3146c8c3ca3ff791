//! Which stream a request names (docs/reference/stream-protocol.md#paths).

use axum::http::Uri;
use percent_encoding::percent_decode_str;
use proto::steadfast::api::v1::StreamAddress;
use rpc::error::WireError;

use super::{ROOT, parameter};

const FORMS: &str = "The path of a stream is /streams/NAMESPACE/ and then workflows/ID/NAME, activities/ID/NAME, jobs/QUEUE/ID/NAME, function-runs/ID/NAME or named/NAME.";

/// The namespace and the address.
pub(super) fn parse(uri: &Uri) -> Result<(String, StreamAddress), WireError> {
    let segments = uri.path().strip_prefix(ROOT).unwrap_or_default().split('/');
    let segments = segments.map(|segment| percent_decode_str(segment).decode_utf8());
    let segments: Vec<_> = segments
        .collect::<Result<_, _>>()
        .map_err(|_| WireError::invalid("The path is not percent-encoded UTF-8."))?;
    let segments = Vec::from_iter(segments.iter().map(|segment| &**segment));
    // An empty id would name a stream without an owner.
    let Some((namespace, rest)) = segments.split_first().filter(|_| !segments.contains(&"")) else {
        return Err(WireError::not_found(FORMS));
    };
    let mut stream = StreamAddress::default();
    let name = match *rest {
        ["workflows", id, ref name @ ..] => {
            stream.workflow_id = id.to_owned();
            name
        }
        ["activities", id, ref name @ ..] => {
            stream.activity_id = id.to_owned();
            name
        }
        ["jobs", queue, id, ref name @ ..] => {
            (stream.job_queue, stream.job_id) = (queue.to_owned(), id.to_owned());
            name
        }
        ["function-runs", id, ref name @ ..] => {
            stream.function_run_id = id.to_owned();
            name
        }
        ["named", ref name @ ..] => name,
        ["__ds", ..] => rest,
        _ => &[],
    };
    if name.is_empty() && stream.workflow_id.is_empty() {
        return Err(WireError::not_found(FORMS));
    }
    stream.name = name.join("/");
    stream.run_id = parameter(uri, "run_id")?.unwrap_or_default();
    Ok(((*namespace).to_owned(), stream))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(path: &str) -> Option<StreamAddress> {
        parse(&format!("/streams/n/{path}").parse().unwrap()).ok().map(|(_, stream)| stream)
    }

    #[test]
    fn only_a_name_may_have_several_segments() {
        let stream = parsed("jobs/a%2Fb/%C3%A4/c/d%2Fe").unwrap();
        assert_eq!([stream.job_queue, stream.job_id, stream.name], ["a/b", "ä", "c/d/e"]);
        let stream = parsed("workflows/w?run_id=r").unwrap();
        assert_eq!([stream.workflow_id, stream.run_id, stream.name], ["w", "r", ""]);
    }

    #[test]
    fn an_incomplete_path_names_no_stream() {
        for path in ["", "named", "named/", "workflows//s", "jobs/q/1", "other/s", "named/%FF"] {
            assert_eq!(parsed(path), None, "{path}");
        }
    }
}
