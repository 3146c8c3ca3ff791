//! What the definition of a flag says about its key in the configuration file.

use std::any::TypeId;

use clap::{Arg, ArgAction, Command};

/// The flag that names the file.
pub(super) const FLAG: &str = "config";

/// A key, which has the name of its flag.
#[derive(Clone, Copy)]
pub(super) struct Key<'c> {
    pub(super) name: &'c str,
    pub(super) flag: &'c Arg,
}

/// The type of one value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Boolean,
    Integer,
    String,
}

impl<'c> Key<'c> {
    /// Hidden flags have no key: they only exist for the scripts of the reference.
    pub(super) fn all(start: &'c Command) -> impl Iterator<Item = Self> {
        let shown = start.get_arguments().filter(|flag| !flag.is_hide_set());
        let keys = shown.filter_map(|flag| Some(Self { name: flag.get_long()?, flag }));
        keys.filter(|key| key.name != FLAG)
    }

    pub(super) fn value_type(self) -> Type {
        let parsed = self.flag.get_value_parser().type_id();
        let integers = [
            TypeId::of::<u8>(),
            TypeId::of::<u16>(),
            TypeId::of::<u32>(),
            TypeId::of::<u64>(),
            TypeId::of::<usize>(),
        ];
        if parsed == TypeId::of::<bool>() {
            Type::Boolean
        } else if integers.into_iter().any(|integer| parsed == integer) {
            Type::Integer
        } else {
            Type::String
        }
    }

    pub(super) fn is_repeatable(self) -> bool {
        matches!(self.flag.get_action(), ArgAction::Append)
    }

    pub(super) fn is_secret(self) -> bool {
        self.flag.is_hide_env_values_set()
    }

    /// Whether the flag takes `KEY=...`, so that a table can have its values.
    pub(super) fn takes_table(self) -> bool {
        self.is_repeatable() && self.value_name().starts_with("KEY=")
    }

    pub(super) fn takes_percent(self) -> bool {
        self.value_name() == "PERCENT"
    }

    pub(super) fn takes_json(self) -> bool {
        self.value_name().ends_with("=JSON")
    }

    fn value_name(self) -> &'c str {
        self.flag.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str())
    }
}
