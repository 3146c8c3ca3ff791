//! Turns the options `level` and `ignorable` into implementations of the engine's trait `Marked`
//! (docs/internals/stored-formats.md#levels).

use std::collections::BTreeMap;

use protox::prost_reflect::{
    DescriptorPool, ExtensionDescriptor, FieldDescriptor, MessageDescriptor,
};

use crate::Result;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mark {
    Level(u32),
    Ignorable,
}

/// The messages that a journal can contain.
struct Journals {
    level: ExtensionDescriptor,
    ignorable: ExtensionDescriptor,
    journaled: ExtensionDescriptor,
    /// By their full names.
    messages: BTreeMap<String, MessageDescriptor>,
}

/// Returns the implementations, the highest level, and for tests the fields without a mark and the number of those with level 0.
pub(crate) fn generate(pool: &DescriptorPool, is_own: fn(&str) -> bool) -> Result<String> {
    let journals = Journals::find(pool, is_own)?;
    let fields = Vec::from_iter(journals.messages.values().flat_map(MessageDescriptor::fields));
    let has_both = |field: &&FieldDescriptor| {
        [&journals.level, &journals.ignorable].iter().all(|it| field.options().has_extension(it))
    };
    if let Some(field) = fields.iter().find(has_both) {
        return Err(format!("{} has a level, so it is not ignorable", field.full_name()).into());
    }
    let highest = fields.iter().map(|field| journals.level_of(field)).max().unwrap_or(0);
    let unmarked = fields.iter().filter(|field| journals.mark(field).is_none());
    let unmarked = Vec::from_iter(unmarked.map(FieldDescriptor::full_name));
    let of_level_0 = fields.iter().filter(|it| journals.mark(it) == Some(Mark::Level(0))).count();
    let needed =
        journals.messages.values().filter(|it| journals.is_change(it) || journals.has_level(it));
    let implementations = String::from_iter(needed.map(|message| journals.implementation(message)));
    Ok(format!(
        "pub(crate) const HIGHEST_LEVEL: u32 = {highest};\n\
         #[cfg(test)]\npub(crate) const OF_LEVEL_0: usize = {of_level_0};\n\
         #[cfg(test)]\npub(crate) const UNMARKED: &[&str] = &{unmarked:?};\n{implementations}"
    ))
}

impl Journals {
    fn find(pool: &DescriptorPool, is_own: fn(&str) -> bool) -> Result<Self> {
        let option = |name| pool.get_extension_by_name(&format!("steadfast.{name}")).ok_or(name);
        let mut journals = Self {
            level: option("level")?,
            ignorable: option("ignorable")?,
            journaled: option("journaled")?,
            messages: BTreeMap::new(),
        };
        let mut waiting = Vec::from_iter(pool.all_messages().filter(|it| journals.is_change(it)));
        while let Some(message) = waiting.pop() {
            let name = message.full_name().to_owned();
            if is_own(message.parent_file().name()) && !journals.messages.contains_key(&name) {
                waiting.extend(message.fields().filter_map(|field| content(&field)));
                journals.messages.insert(name, message);
            }
        }
        Ok(journals)
    }

    fn is_change(&self, message: &MessageDescriptor) -> bool {
        message.options().has_extension(&self.journaled)
    }

    fn mark(&self, field: &FieldDescriptor) -> Option<Mark> {
        let options = field.options();
        if options.has_extension(&self.level) {
            return options.get_extension(&self.level).as_u32().map(Mark::Level);
        }
        options.get_extension(&self.ignorable).as_bool()?.then_some(Mark::Ignorable)
    }

    fn level_of(&self, field: &FieldDescriptor) -> u32 {
        if let Some(Mark::Level(level)) = self.mark(field) { level } else { 0 }
    }

    /// Whether a field of the message, or one inside it, has a level above 0.
    fn has_level(&self, message: &MessageDescriptor) -> bool {
        let mut found = vec![message.clone()];
        let mut next = 0;
        while let Some(message) = found.get(next).cloned() {
            for field in message.fields() {
                if self.level_of(&field) > 0 {
                    return true;
                }
                let inner = content(&field).filter(|it| self.messages.contains_key(it.full_name()));
                found.extend(inner.filter(|it| !found.contains(it)));
            }
            next += 1;
        }
        false
    }

    fn implementation(&self, message: &MessageDescriptor) -> String {
        let package = message.package_name().replace('.', "::");
        let statements =
            String::from_iter(message.fields().map(|it| self.statement(&package, &it)));
        let is_known = match message.oneofs().find(|it| !it.is_synthetic()) {
            Some(kind) if self.is_change(message) => format!("self.r#{}.is_some()", kind.name()),
            _ => "true".to_owned(),
        };
        format!(
            "impl Marked for {package}::{} {{\n\
             fn add_marks(&self, marks: &mut Marks) {{\n{statements}}}\n\
             fn is_known(&self) -> bool {{ {is_known} }}\n}}\n",
            message.name()
        )
    }

    /// Adds the marks of a field, if it is set.
    fn statement(&self, package: &str, field: &FieldDescriptor) -> String {
        let message = field.parent_message();
        let own = match self.mark(field) {
            Some(Mark::Level(level @ 1..)) => format!("marks.raise({level});"),
            // A reader only notices an unknown change. It skips an unknown field inside a change without seeing it.
            Some(Mark::Ignorable) if self.is_change(message) => {
                "marks.has_ignorable = true;".to_owned()
            }
            _ => String::new(),
        };
        let has_inner = content(field).is_some_and(|inner| self.has_level(&inner));
        let inner = if has_inner { "value.add_marks(marks);" } else { "" };
        if own.is_empty() && !has_inner {
            return String::new();
        }
        let binding = match field.containing_oneof().filter(|it| !it.is_synthetic()) {
            Some(oneof) => {
                let module = snake_case(message.name());
                let variant = [oneof.name(), field.name()].map(camel_case).join("::");
                format!("Some({package}::{module}::{variant}(value)) = &self.r#{}", oneof.name())
            }
            None => format!("Some(value) = if_set(&self.r#{})", field.name()),
        };
        format!("if let {binding} {{ {own} {inner} }}\n")
    }
}

/// The message in a field, or in the values of a map.
fn content(field: &FieldDescriptor) -> Option<MessageDescriptor> {
    let message = field.kind().as_message()?.clone();
    if field.is_map() { content(&message.map_entry_value_field()) } else { Some(message) }
}

fn camel_case(name: &str) -> String {
    let capital = |word: &str| word[..1].to_uppercase() + &word[1..];
    name.split('_').map(capital).collect()
}

fn snake_case(name: &str) -> String {
    let letters =
        name.chars().map(|it| if it.is_uppercase() { format!("_{it}") } else { it.into() });
    String::from_iter(letters).trim_start_matches('_').to_lowercase()
}
