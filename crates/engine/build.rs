fn main() -> codegen::Result {
    codegen::generate(&[
        (".steadfast.nexus.NexusOutcome", "crate::machine::NexusOutcome"),
        // Only workflows have a record type of their own. The other kinds share a generic one.
        (".steadfast.activity.Record", "crate::machine::Record"),
        (".steadfast.batch.Record", "crate::machine::Record"),
        (".steadfast.function_run.Record", "crate::machine::Record"),
        (".steadfast.nexus_operation.Record", "crate::machine::Record"),
        (".steadfast.queue_set.Record", "crate::machine::Record"),
        (".steadfast.schedule.Record", "crate::machine::Record"),
        (".steadfast.streams.Record", "crate::machine::Record"),
    ])
}
