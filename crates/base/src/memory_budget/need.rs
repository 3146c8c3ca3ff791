//! What asks the budget for memory, and up to which mark it gets some.

use uuid::Uuid;

/// Things of at most this many bytes are small.
pub const SMALL_MAX: usize = 64 << 10;
/// What a call of a client takes besides its request.
pub const CALL_BYTES: usize = 4 << 10;

/// What has the memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Use {
    /// Bytes that clients are sending or receiving.
    Transfers,
    /// Calls of clients, until the last part of the server has dropped them.
    Calls,
    /// Pages of histories, and the histories that resets copy.
    Histories,
    /// Loaded runs, except function runs, until the step that needed them is durable.
    Loads,
    /// Loaded function runs, until their step is durable and the event bus has answered them.
    FunctionLoads,
    /// Runs that cannot leave a full cache.
    Runs,
    /// Writes that are not durable yet.
    Commits,
    /// Task queues, and the tasks that are not on disk.
    Tasks,
    /// Signals, updates and other messages that wait for a worker or a subscriber.
    Messages,
    /// Calls to apps.
    AppCalls,
}

impl Use {
    pub const ALL: [Self; 10] = [
        Self::Transfers,
        Self::Calls,
        Self::Histories,
        Self::Loads,
        Self::FunctionLoads,
        Self::Runs,
        Self::Commits,
        Self::Tasks,
        Self::Messages,
        Self::AppCalls,
    ];

    /// Its label in the metrics.
    pub fn label(self) -> &'static str {
        self.names().0
    }

    /// Its name in a sentence.
    pub fn words(self) -> &'static str {
        self.names().1
    }

    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Transfers => ("transfers", "requests and answers on their way"),
            Self::Calls => ("calls", "calls that wait for an answer"),
            Self::Histories => ("histories", "histories that are being read"),
            Self::Loads => ("loads", "runs that are being worked on"),
            Self::FunctionLoads => ("function_loads", "function runs that are being worked on"),
            Self::Runs => ("runs", "runs that cannot leave memory yet"),
            Self::Commits => ("commits", "writes that wait for the database"),
            Self::Tasks => ("tasks", "task queues and their tasks"),
            Self::Messages => ("messages", "messages that wait for workers or subscribers"),
            Self::AppCalls => ("app_calls", "calls to apps"),
        }
    }
}

/// When memory gets scarce, the first of these stops first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// A client's wait for a change. It must leave memory for the signal that causes the change.
    Wait,
    /// Work that the server has not accepted yet.
    New,
    /// The next step of work that it has accepted.
    Accepted,
    /// A worker's report, or a message between executions. These free memory.
    Report,
    /// A read. An operator needs them to find out what is wrong.
    Read,
}

/// Small things have higher marks than large ones, so large ones never hold them up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Size {
    Small,
    Large,
}

impl Size {
    pub fn of(bytes: usize) -> Self {
        if bytes <= SMALL_MAX { Self::Small } else { Self::Large }
    }
}

/// How many eighths of the budget may be in use when such a thing begins.
pub(super) fn mark(urgency: Urgency, size: Size) -> usize {
    let of_large = match urgency {
        Urgency::Wait => 2,
        Urgency::New => 3,
        Urgency::Accepted => 4,
        Urgency::Report => 5,
        Urgency::Read => 6,
    };
    match size {
        Size::Large => of_large,
        Size::Small => of_large + 2,
    }
}

/// A request for memory.
#[derive(Debug, Clone, Copy)]
pub struct Need {
    pub what: Use,
    pub urgency: Urgency,
    /// `None` if it is for no namespace.
    pub namespace: Option<Uuid>,
    pub bytes: usize,
}

/// Needs that are alike. They share a reserve, and wait in one line.
pub(super) type Class = (Use, Urgency, Size);

const URGENCIES: usize = Urgency::Read as usize + 1;
pub(super) const CLASSES: usize = Use::ALL.len() * URGENCIES * 2;

pub(super) fn index_of((what, urgency, size): Class) -> usize {
    (what as usize * URGENCIES + urgency as usize) * 2 + size as usize
}

impl Need {
    /// For an answer whose call cannot wait for memory, because it has changed something by then.
    pub fn to_send(namespace: Option<Uuid>, bytes: usize) -> Self {
        Self { what: Use::Transfers, urgency: Urgency::Accepted, namespace, bytes }
    }

    pub(super) fn class(&self) -> Class {
        (self.what, self.urgency, Size::of(self.bytes))
    }
}
