//! Nexus operations of a workflow, and its completion callbacks (docs/reference/behaviour.md#completion-callbacks,
//! docs/reference/behaviour.md#nexus-operations). This module decides which requests handlers get. The server sends them, and
//! their answers come back as inputs. A request is sent at least once, always with the same request id.
//!
//! - [`ask`]: the requests. [`answered`]: their answers.
//! - [`record`]: the events about operations.
//! - [`mod@completed`]: an operation's result arrives. [`callback`]: this execution's own result is sent.

mod answered;
mod ask;
mod callback;
mod completed;
mod record;

pub(crate) use answered::{cancel_answered, start_answered};
pub(crate) use ask::{ask_to_cancel, ask_to_start, time_out};
pub(crate) use callback::{callback_answered, deliver, delivered};
pub(crate) use completed::{complete, completed};
