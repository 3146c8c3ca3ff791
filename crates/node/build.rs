fn main() -> codegen::Result {
    codegen::generate(&[(".steadfast.matching", "::engine::routing::matching")])
}
