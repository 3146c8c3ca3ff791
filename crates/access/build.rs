fn main() -> codegen::Result {
    codegen::generate(&[(".steadfast.accounts.StoredGrant", "crate::StoredGrant")])
}
