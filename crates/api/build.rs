fn main() -> codegen::Result {
    codegen::generate(&[
        (".steadfast.matching", "::engine::routing::matching"),
        (".steadfast.nexus", "::engine::workflows::nexus::callback"),
        (".steadfast.nexus.NexusCompletion", "::engine::execution::NexusCompletion"),
    ])
}
