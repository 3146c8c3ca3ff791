//! The problems of job queues and functions, as the overview lists them.

use engine::values::spelling::camel;
use proto::steadfast::api::v1::{Level, Problem};

use super::exposition::{Exposition, Labels};
use super::names;
use super::table::OTHER;

/// Problems that differ only in their error share a series.
pub fn expose_problems(problems: &[Problem], namespace: &Labels, out: &mut Exposition) {
    // A series that is always there tells "no problem" from "no data".
    for (metric, subject) in
        [(&names::JOB_PROBLEMS, "queue"), (&names::FUNCTION_PROBLEMS, "function")]
    {
        out.count(
            metric,
            &namespace.with(subject, OTHER).with("problem", OTHER).with("level", "info"),
            0,
        );
    }
    for problem in problems {
        let (metric, labels) = match (problem.job_queue.as_str(), problem.function_id.as_str()) {
            ("", "") => (&names::FUNCTION_PROBLEMS, namespace.with("function", OTHER)),
            ("", function) => (&names::FUNCTION_PROBLEMS, namespace.with("function", function)),
            (queue, _) => (&names::JOB_PROBLEMS, namespace.with("queue", queue)),
        };
        let level = match problem.level() {
            Level::Error => "error",
            Level::Warning => "warning",
            Level::Unspecified | Level::Info | Level::Ok => "info",
        };
        let labels = labels.with("problem", &camel(problem.reason().as_str_name(), "REASON_"));
        out.count(metric, &labels.with("level", level), problem.count.unsigned_abs());
    }
}
