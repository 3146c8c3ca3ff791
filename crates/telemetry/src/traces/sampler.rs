//! Decides which calls are traced.

/// Each of the standard samplers is one of these.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Sampler {
    /// Whether a caller that has a trace decides.
    pub follows_parent: bool,
    /// The share of the other traces that are taken, from 0 to 1.
    pub ratio: f64,
}

impl Sampler {
    /// `parent` says whether the caller records its own span, if it has one.
    pub(super) fn takes(self, trace_id: u128, parent: Option<bool>) -> bool {
        // The low 56 bits of an id are random. All servers decide alike about the same id.
        const RANDOM: u128 = 1 << 56;
        let by_ratio = || trace_id % RANDOM < (self.ratio * RANDOM as f64) as u128;
        parent.filter(|_| self.follows_parent).unwrap_or_else(by_ratio)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parent_or_the_ratio_decides() {
        let taken = |follows_parent, ratio, parent| {
            let ids = (0..256).map(|high: u128| high << 48 | 0xffff_ffff_ffff);
            ids.filter(|id| Sampler { follows_parent, ratio }.takes(*id, parent)).count()
        };
        assert_eq!([0.0, 0.25, 1.0].map(|ratio| taken(true, ratio, None)), [0, 64, 256]);
        assert_eq!((taken(true, 0.0, Some(true)), taken(true, 1.0, Some(false))), (256, 0));
        assert_eq!((taken(false, 0.0, Some(true)), taken(false, 1.0, Some(false))), (0, 256));
    }
}
