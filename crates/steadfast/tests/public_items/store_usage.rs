//! `steadfast::store::usage`.

use std::fmt::Debug;

use steadfast::store::usage::{Content, Share, Size, Usage};
use uuid::Uuid;

all_fields! { Size { total: u64, reusable: Option<u64> } }
implements! { Size: Debug, Clone, Copy, PartialEq, Eq, Send, Sync }

all_fields! { Usage { shares: Vec<Share> } }
implements! { Usage: Debug, Clone, PartialEq, Eq, Default, Send, Sync }

all_fields! {
    Share {
        namespace: Uuid,
        content: Content,
        count: u64,
        bytes: u64,
        is_estimate: bool,
    }
}
implements! { Share: Debug, Clone, PartialEq, Eq, Send, Sync }

all_variants! {
    Content {
        Runs { division: Option<String>, is_open: bool },
        OwnedRows { kind: u8, tag: u8 },
        Audit,
    }
}
implements! { Content: Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Send, Sync }
