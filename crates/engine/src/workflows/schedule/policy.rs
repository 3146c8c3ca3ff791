//! The overlap policies: what happens to a start while another action runs (docs/reference/behaviour.md#overlap-policies).

use proto::temporal::api::enums::v1::ScheduleOverlapPolicy as Overlap;

/// What happens to the buffered starts.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Decision {
    /// Start now, beside any other action.
    pub(super) beside: Vec<u64>,
    /// Start now. No other action runs.
    pub(super) alone: Option<u64>,
    pub(super) skipped: Vec<u64>,
    /// Cancel or terminate the running action, so that a buffered start can follow.
    pub(super) cancel: bool,
    pub(super) terminate: bool,
}

/// Decides on the buffered starts, in their order. Starts that the decision does not contain stay in the buffer.
pub(super) fn decide(
    waiting: impl IntoIterator<Item = (u64, Overlap)>,
    is_running: bool,
) -> Decision {
    let mut decision = Decision::default();
    let mut kept = 0_usize;
    for (number, policy) in waiting {
        if policy == Overlap::AllowAll {
            decision.beside.push(number);
            continue;
        }
        if !is_running && decision.alone.is_none() {
            decision.alone = Some(number);
            continue;
        }
        match policy {
            Overlap::BufferOne if kept == 0 => kept += 1,
            Overlap::BufferAll => kept += 1,
            Overlap::CancelOther | Overlap::TerminateOther if is_running => {
                decision.terminate |= policy == Overlap::TerminateOther;
                decision.cancel = true;
                kept += 1;
            }
            // This start replaces the one before it, which has not begun.
            Overlap::CancelOther | Overlap::TerminateOther => {
                decision.skipped.extend(decision.alone.replace(number));
            }
            _ => decision.skipped.push(number),
        }
    }
    decision
}

#[cfg(test)]
mod tests {
    use super::{Decision, Overlap, decide};

    fn of(policies: &[Overlap], is_running: bool) -> Decision {
        decide((1..).zip(policies.iter().copied()), is_running)
    }

    #[test]
    fn policies_while_nothing_runs() {
        use Overlap::*;
        // Policies; the start that runs alone; the starts beside others; the skipped starts.
        type Case<'a> = (&'a [Overlap], Option<u64>, &'a [u64], &'a [u64]);
        let table: [Case<'_>; 7] = [
            (&[Skip, Skip, Skip], Some(1), &[], &[2, 3]),
            (&[BufferOne, BufferOne, BufferOne], Some(1), &[], &[3]),
            (&[BufferAll, BufferAll, BufferAll], Some(1), &[], &[]),
            (&[CancelOther, CancelOther], Some(2), &[], &[1]),
            (&[TerminateOther, TerminateOther], Some(2), &[], &[1]),
            (&[AllowAll, AllowAll], None, &[1, 2], &[]),
            (&[Skip, AllowAll, BufferAll], Some(1), &[2], &[]),
        ];
        for (policies, alone, beside, skipped) in table {
            let decision = of(policies, false);
            assert_eq!(decision.alone, alone, "{policies:?}");
            assert_eq!(decision.beside, beside, "{policies:?}");
            assert_eq!(decision.skipped, skipped, "{policies:?}");
            assert!(!decision.cancel && !decision.terminate, "{policies:?}");
        }
    }

    #[test]
    fn policies_while_another_runs() {
        use Overlap::*;
        // Policies; the starts beside others; the skipped starts; whether the running action is cancelled, and
        // terminated.
        type Case<'a> = (&'a [Overlap], &'a [u64], &'a [u64], bool, bool);
        let table: [Case<'_>; 7] = [
            (&[Skip, Skip], &[], &[1, 2], false, false),
            (&[BufferOne, BufferOne], &[], &[2], false, false),
            (&[BufferAll, BufferOne], &[], &[2], false, false),
            (&[CancelOther], &[], &[], true, false),
            (&[TerminateOther], &[], &[], true, true),
            (&[AllowAll, Skip], &[1], &[2], false, false),
            (&[CancelOther, TerminateOther, Skip], &[], &[3], true, true),
        ];
        for (policies, beside, skipped, cancel, terminate) in table {
            let decision = of(policies, true);
            assert_eq!(decision.alone, None, "{policies:?}");
            assert_eq!(decision.beside, beside, "{policies:?}");
            assert_eq!(decision.skipped, skipped, "{policies:?}");
            assert_eq!((decision.cancel, decision.terminate), (cancel, terminate));
        }
    }
}
