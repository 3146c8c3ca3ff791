//! For build scripts: generates the types of a crate's stored and sent messages from the schemas in its folder `proto/`
//! (docs/internals/stored-formats.md), and follows `links` to files outside a crate. May use no other crate.

#![cfg(feature = "generate")]

pub mod links;
mod marks;

use std::collections::BTreeSet;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use prost_build::Config;
use prost_types::FileDescriptorSet;
use prost_types::field_descriptor_proto::{Label, Type};
use protox::Compiler;
use protox::file::{
    ChainFileResolver, DescriptorSetFileResolver, GoogleFileResolver, IncludeFileResolver,
};
use protox::prost_reflect::{DescriptorPool, MessageDescriptor};

pub type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const SCHEMAS: &str = "proto";
/// Where the compiled schemas of other crates are. Cargo sets these variables for a crate that depends directly on them.
const IMPORTS: [&str; 2] =
    ["DEP_STEADFAST_PROTO_DESCRIPTOR_SET", "DEP_STEADFAST_ENGINE_DESCRIPTOR_SET"];
const API: [(&str, &str); 4] = [
    (".grpc", "::proto::grpc"),
    (".steadfast.api", "::proto::steadfast::api"),
    (".steadfast.jobs", "::proto::steadfast::jobs"),
    (".temporal", "::proto::temporal"),
];

/// Writes the types to `formats.rs` in `OUT_DIR`, the descriptors to `formats.bin`, and the levels of journals to `marks.rs`.
/// `existing` gives the Rust paths of packages and messages that already have types.
///
/// # Errors
/// A schema is invalid, or a file cannot be read or written.
#[allow(clippy::print_stdout, reason = "cargo reads the output of a build script")]
pub fn generate(existing: &[(&str, &str)]) -> Result {
    let out = PathBuf::from(env::var("OUT_DIR")?);
    let compiler = compile(&out)?;
    let descriptors = out.join("formats.bin");
    fs::write(&descriptors, compiler.encode_file_descriptor_set())?;
    println!("cargo::metadata=descriptor_set={}", descriptors.display());
    println!("cargo::rerun-if-changed={SCHEMAS}");

    let pool = compiler.descriptor_pool();
    fs::write(out.join("marks.rs"), marks::generate(&pool, is_own)?)?;

    let mut set = compiler.file_descriptor_set();
    let mut config = apply_options(&mut set, &pool)?;
    for (name, path) in API.iter().chain(existing) {
        config.extern_path(*name, *path);
    }
    config.btree_map(["."]).prost_path("::proto::codec").prost_types_path("::proto");
    Ok(config.include_file("formats.rs").compile_fds(set)?)
}

fn compile(out: &Path) -> Result<Compiler> {
    fs::write(out.join("options.proto"), include_str!("../options.proto"))?;
    let mut resolver = ChainFileResolver::new();
    resolver.add(IncludeFileResolver::new(SCHEMAS.into()));
    resolver.add(IncludeFileResolver::new(out.into()));
    for set in IMPORTS.iter().filter_map(env::var_os) {
        resolver.add(DescriptorSetFileResolver::decode(fs::read(set)?.as_slice())?);
    }
    resolver.add(GoogleFileResolver::new());
    let mut compiler = Compiler::with_file_resolver(resolver);
    compiler.include_imports(true).include_source_info(true).open_file("options.proto")?;
    let files = fs::read_dir(SCHEMAS)?.map(|entry| Ok(entry?.path()));
    // The order of files in a folder is not always the same, but the generated code should be.
    let mut schemas = files.collect::<io::Result<BTreeSet<_>>>()?;
    schemas.retain(|path| is_schema(path));
    compiler.open_files(schemas)?;
    Ok(compiler)
}

/// Editors and macOS leave hidden files with the extension of the original.
fn is_schema(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.ends_with(".proto") && !name.starts_with('.')
}

/// Whether a schema is one of this crate, and no import.
fn is_own(file: &str) -> bool {
    Path::new(SCHEMAS).join(file).exists()
}

/// Checks the crate's own messages, and carries out what `options.proto` describes.
fn apply_options(set: &mut FileDescriptorSet, pool: &DescriptorPool) -> Result<Config> {
    let option = |name| pool.get_extension_by_name(&format!("steadfast.{name}")).ok_or(name);
    let mut config = Config::new();
    let (mut shared_bytes, mut secrets) = (Vec::new(), Vec::new());
    for file in set.file.iter_mut().filter(|file| is_own(file.name())) {
        let package = file.package().to_owned();
        for message in &mut file.message_type {
            let name = format!(".{package}.{}", message.name());
            let known = pool.get_message_by_name(&name).ok_or("a message is missing")?;
            check_numbers(&known)?;
            if known.child_messages().any(|nested| !nested.is_map_entry()) {
                return Err(
                    format!("{name}: a nested message would not be checked; move it out").into()
                );
            }
            if known.options().has_extension(&option("ordered")?) {
                config.message_attribute(&name, "#[derive(PartialOrd, Ord)]");
            }
            if known.options().has_extension(&option("secret")?) {
                secrets.push(name.clone());
            }
            for field in &mut message.field {
                let known = known.get_field_by_name(field.name()).ok_or("a field is missing")?;
                let options = known.options();
                if options.has_extension(&option("boxed")?) {
                    let oneof = known.containing_oneof().map(|oneof| format!(".{}", oneof.name()));
                    config.boxed(format!("{name}{}.{}", oneof.unwrap_or_default(), field.name()));
                }
                if options.has_extension(&option("encoded")?) {
                    field.set_type(Type::Bytes);
                    field.type_name = None;
                }
                if options.has_extension(&option("required")?) {
                    field.set_label(Label::Required);
                }
                if !options.has_extension(&option("vec")?) {
                    // prost looks for the type of a map's values under this name.
                    let field = if known.is_map() { "value" } else { field.name() };
                    shared_bytes.push(format!("{name}.{field}"));
                }
            }
        }
    }
    config.bytes(shared_bytes).skip_debug(secrets);
    Ok(config)
}

/// A number without a field may have had one, and a stored message may still have it. So it must be reserved: then
/// nobody uses it again.
fn check_numbers(message: &MessageDescriptor) -> Result {
    let is_known = |number| {
        message.get_field(number).is_some()
            || message.reserved_ranges().any(|range| range.contains(&number))
    };
    let last = message.fields().map(|field| field.number()).max().unwrap_or(0);
    match (1..last).find(|number| !is_known(*number)) {
        Some(number) => Err(format!("{}: reserve number {number}", message.full_name()).into()),
        None => Ok(()),
    }
}
