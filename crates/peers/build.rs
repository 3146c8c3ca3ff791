fn main() -> codegen::Result {
    codegen::generate(&[])
}
