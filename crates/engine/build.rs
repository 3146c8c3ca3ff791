//! Generates the types of the stored formats from their schemas in `proto/`.

use std::collections::BTreeSet;
use std::error::Error;
use std::path::Path;
use std::{env, fs, io};

use prost_types::FileDescriptorProto;
use prost_types::field_descriptor_proto::{Label, Type};
use protox::Compiler;
use protox::file::{ChainFileResolver, DescriptorSetFileResolver, IncludeFileResolver};
use protox::prost_reflect::MessageDescriptor;

const SCHEMAS: &str = "proto";

fn main() -> Result<(), Box<dyn Error>> {
    // The definitions of the API, as the build script of `crates/proto` has compiled them.
    let api = env::var("DEP_STEADFAST_PROTO_DESCRIPTOR_SET")?;
    for input in ["build.rs", SCHEMAS, &api] {
        println!("cargo::rerun-if-changed={input}");
    }
    let mut resolver = ChainFileResolver::new();
    resolver.add(IncludeFileResolver::new(SCHEMAS.into()));
    resolver.add(DescriptorSetFileResolver::decode(fs::read(&api)?.as_slice())?);
    let mut compiler = Compiler::with_file_resolver(resolver);
    compiler.include_imports(true);
    let schemas = fs::read_dir(SCHEMAS)?.map(|entry| Ok(entry?.path()));
    // The order of files in a folder is not always the same, but the generated code should be.
    for schema in schemas.collect::<io::Result<BTreeSet<_>>>()? {
        compiler.open_file(schema)?;
    }
    // For `protoc --decode` (docs/internals/stored-formats.md).
    let encoded = compiler.encode_file_descriptor_set();
    fs::write(Path::new(&env::var("OUT_DIR")?).join("formats.bin"), encoded)?;

    let mut config = prost_build::Config::new();
    let mut set = compiler.file_descriptor_set();
    let pool = compiler.descriptor_pool();
    let option = |name| pool.get_extension_by_name(name).ok_or(name);
    let boxed = option("steadfast.boxed")?;
    let encoded = option("steadfast.encoded")?;
    let required = option("steadfast.required")?;
    let is_own = |file: &&mut FileDescriptorProto| {
        file.package().starts_with("steadfast") && !file.name().contains('/')
    };
    for file in set.file.iter_mut().filter(is_own) {
        let package = file.package().to_owned();
        for message in &mut file.message_type {
            let name = format!("{package}.{}", message.name());
            let known = pool.get_message_by_name(&name).ok_or("a message is missing")?;
            check_numbers(&known)?;
            // Only workflows have a type of their own for it. The other kinds share a generic one.
            if message.name() == "Record" && package != "steadfast.workflow" {
                config.extern_path(format!(".{name}"), "crate::machine::Record");
            }
            for field in &mut message.field {
                let known = known.get_field_by_name(field.name()).ok_or("a field is missing")?;
                let options = known.options();
                if options.has_extension(&boxed) {
                    let oneof = known.containing_oneof();
                    let within = oneof.as_ref().map_or(&*name, |oneof| oneof.full_name());
                    config.boxed(format!(".{within}.{}", field.name()));
                }
                if options.has_extension(&encoded) {
                    field.set_type(Type::Bytes);
                    field.type_name = None;
                }
                if options.has_extension(&required) {
                    field.set_label(Label::Required);
                }
            }
        }
    }
    config
        .bytes(["."])
        .btree_map(["."])
        .extern_path(".temporal", "::proto::temporal")
        .extern_path(".steadfast.api", "::proto::steadfast::api")
        .extern_path(".steadfast.jobs", "::proto::steadfast::jobs")
        .extern_path(".google.protobuf.Timestamp", "::proto::Timestamp")
        .extern_path(".steadfast.nexus.NexusOutcome", "crate::machine::NexusOutcome");
    config.include_file("formats.rs").compile_fds(set)?;
    Ok(())
}

/// A number without a field may have had one, and a stored message may still have it. So it must be reserved: then
/// nobody uses it again.
fn check_numbers(message: &MessageDescriptor) -> Result<(), String> {
    let is_known = |number| {
        message.get_field(number).is_some()
            || message.reserved_ranges().any(|range| range.contains(&number))
    };
    let last = message.fields().map(|field| field.number()).max().unwrap_or(0);
    match (1..last).find(|number| !is_known(*number)) {
        Some(number) => Err(format!("{}: reserve number {number}", message.full_name())),
        None => Ok(()),
    }
}
