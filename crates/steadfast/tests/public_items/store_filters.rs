//! The filters of `steadfast::store`.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use filter::{Kind, Unsupported};
use steadfast::store::{
    Column, Comparison, Filter, OrderBy, PART_BYTES_MAX, RowValue, SearchAttributeType, VALUES_MAX,
    Value,
};
use uuid::Uuid;

all_variants! {
    Column {
        WorkflowId,
        RunId,
        WorkflowType,
        Status,
        TaskQueue,
        StartTime,
        ExecutionTime,
        CloseTime,
        HistoryLength,
        HistorySize,
        StateTransitionCount,
        ExecutionDuration,
        ParentWorkflowId,
        ParentRunId,
        RootWorkflowId,
        RootRunId,
        Division,
        Attribute(Arc<str>, SearchAttributeType),
        IdAfter(u8),
    }
}
implements! { Column: Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Send, Sync }
const _: fn(&Column) -> Kind = Column::kind;
const _: fn(&Column) -> Result<(), Unsupported> = Column::check_single;

all_variants! { Comparison { Eq, Ne, Lt, Le, Gt, Ge } }
implements! { Comparison: Debug, Clone, Copy, PartialEq, Eq, Hash, Send, Sync }
const _: fn(Comparison, Ordering) -> bool = Comparison::holds;

all_variants! {
    Filter {
        True,
        And(Vec<Filter>),
        Or(Vec<Filter>),
        Not(Box<Filter>),
        Compare { column: Column, op: Comparison, value: Value },
        In { column: Column, values: Vec<Value> },
        Between { column: Column, low: Value, high: Value },
        IsNull(Column),
        StartsWith { column: Column, prefix: String },
        HasPart { column: Column, text: String },
        AnyToken { column: Column, tokens: Vec<String> },
        Contains { column: Column, values: Vec<String> },
    }
}
implements! { Filter: Debug, Clone, PartialEq, Send, Sync }
const _: fn(Filter, bool) -> Filter = Filter::negate_if;
const _: fn(Vec<Filter>) -> Filter = Filter::all;
const _: fn(Vec<Filter>) -> Filter = Filter::any;
const _: fn(Filter, &dyn Fn(Filter) -> Filter) -> Filter = Filter::map;
const _: fn(&Filter, usize) -> bool = Filter::fits;
const _: fn(&Filter) -> bool = Filter::names_division;
const _: fn(&Filter) -> Option<&Column> = Filter::column;
const _: fn(&Filter) -> Result<(), Unsupported> = Filter::check;

fn filter_matches<'a>(this: &Filter, row: &dyn Fn(&Column) -> Option<Cow<'a, RowValue>>) -> bool {
    Filter::matches(this, row)
}

all_fields! { OrderBy { column: Column, descending: bool } }
implements! { OrderBy: Debug, Clone, PartialEq, Eq, Send, Sync }

const _: usize = PART_BYTES_MAX;

all_variants! { RowValue { One(Value), Many(BTreeSet<String>) } }
implements! { RowValue: Debug, Clone, PartialEq, Send, Sync }

all_variants! { SearchAttributeType { Text, Keyword, Int, Double, Bool, Datetime, KeywordList } }
implements! {
    SearchAttributeType: Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Send, Sync
}
const _: [SearchAttributeType; 7] = SearchAttributeType::ALL;
const _: fn(SearchAttributeType) -> &'static str = SearchAttributeType::name;

const _: usize = VALUES_MAX;

all_variants! { Value { Null, Bool(bool), Int(i64), Double(f64), Text(String), Uuid(Uuid) } }
implements! { Value: Debug, Clone, PartialEq, Send, Sync }
