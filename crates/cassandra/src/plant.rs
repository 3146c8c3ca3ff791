//! Faults that a test can plant, to show that the simulation finds them. Each breaks one rule of the protocol.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    SealReadBeforeWrite,
    TablesBeforeSeal,
    TimestampsOfClock,
    NoAgreementOnEnd,
    TrimWithoutSeal,
}

#[cfg(test)]
thread_local! {
    pub(crate) static PLANTED: std::cell::Cell<Option<Fault>> = const { std::cell::Cell::new(None) };
}

#[cfg(test)]
pub(crate) fn is_planted(fault: Fault) -> bool {
    PLANTED.get() == Some(fault)
}

#[cfg(not(test))]
pub(crate) const fn is_planted(_: Fault) -> bool {
    false
}
