//! Expressions in CEL over one or two events (docs/functions.md#expressions).
//!
//! Events have no schema, and people write expressions as they would in JavaScript. So the tree that the library has parsed is changed
//! before it runs: a missing field is `null`, any value counts as true or false, and `+` joins texts and numbers.
//!
//! Each path into an event becomes a variable. So only the values that an expression reads are converted, and the bus can index them.

mod library;
#[cfg(test)]
mod tests;
mod work;

use cel::common::ast::{CallExpr, EntryExpr, Expr, IdedExpr, LiteralValue, operators};
use cel::parser::PrattParser;
use serde_json::{Map, Value};

use self::library::{EITHER, IS_TRUE};
pub(crate) use self::work::Work;

const TEXT_MAX: usize = 4096;
/// Evaluation needs much stack for each level.
const DEPTH_MAX: u16 = 40;
/// The limit for the number of items times the bytes that an expression with a loop reads. The library cannot stop a loop.
const LOOP_COST_MAX: usize = 4 << 20;
/// No name in an expression can begin like this. With `@`, the library would not list the variable among the references.
const VARIABLE_PREFIX: &str = "#read";
/// The variable in which the library's macros collect their result.
const ACCUMULATOR: &str = "@result";
/// CEL's names for types.
const TYPES: [&str; 10] =
    ["bool", "bytes", "double", "int", "list", "map", "null_type", "string", "type", "uint"];

/// Which events an expression may name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variables {
    Event,
    /// `event` has started the run, and `async` is the event that it waits for.
    EventAndAsync,
    /// `task` takes the place of `event`.
    Task,
}

#[derive(Clone, Debug)]
pub struct Expression {
    text: String,
    tree: IdedExpr,
    reads: Vec<Read>,
    /// How often it names each of them.
    uses: Vec<usize>,
    /// The number of items in its own lists and maps. A loop may run over those, too.
    listed: usize,
    has_loop: bool,
}

/// A path into an event.
#[derive(Clone, Debug, PartialEq)]
struct Read {
    is_async: bool,
    /// A JSON pointer.
    pointer: String,
    /// Its value is whether the event has the field.
    is_test: bool,
}

/// What an expression reads of `event`, by pointer.
pub(crate) type Known = Map<String, Value>;

impl Expression {
    /// # Errors
    /// In words, with the text and the position of a syntax error.
    pub fn compile(text: &str, variables: Variables) -> Result<Self, String> {
        if text.len() > TEXT_MAX {
            return Err(format!("an expression has more than {TEXT_MAX} bytes"));
        }
        let parsed = PrattParser::new().max_recursion_depth(DEPTH_MAX).parse(text);
        let mut tree = parsed.map_err(|errors| match errors.errors.first() {
            Some(first) => {
                let (line, column) = first.pos;
                format!("`{text}` is not valid at line {line}, column {column}: {}", first.msg)
            }
            None => format!("`{text}` is not valid"),
        })?;
        let mut rewriter = Rewriter {
            variables,
            reads: Vec::new(),
            uses: Vec::new(),
            listed: 0,
            in_loop: None,
            has_loop: false,
        };
        rewriter.rewrite(&mut tree, 0).map_err(|why| format!("`{text}` {why}"))?;
        let Rewriter { reads, uses, listed, has_loop, .. } = rewriter;
        Ok(Self { text: text.to_owned(), tree, reads, uses, listed, has_loop })
    }

    /// As [`Self::compile`]. An empty text is no expression.
    pub fn optional(text: &str, variables: Variables) -> Result<Option<Self>, String> {
        // A long text of spaces would be stored, so it must be refused like any other long text.
        (text.len() > TEXT_MAX || !text.trim().is_empty())
            .then(|| Self::compile(text, variables))
            .transpose()
    }

    /// Whether it reads this field of the event, or a part of it.
    pub(crate) fn reads(&self, field: &str) -> bool {
        self.reads
            .iter()
            .any(|read| read.pointer.split('/').nth(1).is_none_or(|first| first == field))
    }

    pub(crate) fn is_constant(&self) -> bool {
        self.reads.is_empty()
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// # Errors
    /// Why the expression fails for this event, in words.
    pub(crate) fn value(&self, event: &Value, work: &mut Work) -> Result<Value, String> {
        self.run(&self.tree, work, |read| event.pointer(&read.pointer))
            .map(|value| library::to_json(&value))
    }

    /// # Errors
    /// As [`Self::value`].
    pub(crate) fn matches(&self, event: &Value, work: &mut Work) -> Result<bool, String> {
        self.run(&self.tree, work, |read| event.pointer(&read.pointer)).map(library::is_true)
    }

    /// The value as a key. It is empty if there is none, or if the expression fails.
    pub(crate) fn key(&self, event: &Value, work: &mut Work) -> String {
        match self.value(event, work) {
            Ok(Value::String(text)) => text,
            Ok(Value::Null) | Err(_) => String::new(),
            Ok(other) => other.to_string(),
        }
    }

    /// `None` if it reads too much.
    pub(crate) fn known(&self, event: &Value, work: &mut Work) -> Option<Known> {
        let mut known = Known::new();
        for read in self.reads.iter().filter(|read| !read.is_async) {
            let Some(value) = event.pointer(&read.pointer) else { continue };
            // The cheap check comes first: with the limit used up, the size does not matter.
            if !work.try_add(read.pointer.len() + 1) || !work.try_add(add_size((0, 0), value).1) {
                return None;
            }
            known.insert(read.pointer.clone(), value.clone());
        }
        Some(known)
    }

    /// Whether an event ends a wait. One for which the expression fails does not.
    pub(crate) fn accepts(&self, known: &Known, awaited: &Value, work: &mut Work) -> bool {
        let find = |read: &Read| match read.is_async {
            true => awaited.pointer(&read.pointer),
            false => known.get(&read.pointer),
        };
        self.run(&self.tree, work, find).is_ok_and(library::is_true)
    }

    /// A pointer into `async`, and the value that each accepted event has there. A value of the run's own event is preferred to a
    /// constant, because fewer runs share it.
    pub(crate) fn equality(&self, known: &Known, work: &mut Work) -> Option<(&str, Value)> {
        let (mut open, mut found) = (vec![&self.tree], Vec::new());
        while let Some(node) = open.pop() {
            match &node.expr {
                Expr::Call(call) if call.func_name == operators::LOGICAL_AND => {
                    open.extend(&call.args)
                }
                Expr::Call(CallExpr { func_name, args, .. }) if func_name == operators::EQUALS => {
                    if let [left, right] = &args[..] {
                        found.extend([(left, right), (right, left)]);
                    }
                }
                _ => {}
            }
        }
        let usable = found.into_iter().filter_map(|(path, other)| {
            let Expr::Ident(name) = &path.expr else { return None };
            let read = self.read(name).filter(|read| read.is_async && !read.is_test)?;
            let references = other.references();
            let reads = Vec::from_iter(
                references.variables().into_iter().filter_map(|name| self.read(name)),
            );
            if reads.iter().any(|read| read.is_async) {
                return None;
            }
            let value =
                library::to_json(&self.run(other, work, |read| known.get(&read.pointer)).ok()?);
            (!value.is_array() && !value.is_object()).then_some((
                reads.len(),
                &*read.pointer,
                value,
            ))
        });
        usable.max_by_key(|(reads, ..)| *reads).map(|(_, pointer, value)| (pointer, value))
    }

    fn read(&self, variable: &str) -> Option<&Read> {
        self.reads.get(variable.strip_prefix(VARIABLE_PREFIX)?.parse::<usize>().ok()?)
    }

    fn run<'v>(
        &self,
        tree: &IdedExpr,
        work: &mut Work,
        find: impl Fn(&Read) -> Option<&'v Value>,
    ) -> Result<cel::Value, String> {
        let too_much = || Err(format!("`{}` reads too much data", self.text));
        if !work.try_add(self.text.len()) {
            return too_much();
        }
        let (mut items, mut bytes) = (0, 0);
        for (read, uses) in self.reads.iter().zip(&self.uses).filter(|(read, _)| !read.is_test) {
            let size = find(read).map_or((0, 0), |value| add_size((0, 0), value));
            // Each use of a value may copy it.
            (items, bytes) = (items + size.0 * uses, bytes + size.1 * uses);
            if !work.try_add(size.1 * uses) {
                return too_much();
            }
        }
        if self.has_loop && (items + self.text.len()).saturating_mul(bytes) > LOOP_COST_MAX {
            return Err(format!("`{}` has a loop, and reads too much data for one", self.text));
        }
        let passes = if self.has_loop { items + self.listed } else { 0 };
        if !work.try_add(passes.saturating_mul(bytes + self.text.len())) {
            return too_much();
        }
        let variables = self.reads.iter().enumerate().map(|(index, read)| {
            let value = match find(read) {
                found if read.is_test => cel::Value::Bool(found.is_some()),
                found => found.map_or(cel::Value::Null, library::from_json),
            };
            (format!("{VARIABLE_PREFIX}{index}"), value)
        });
        library::evaluate(tree, variables, work).map_err(|error| {
            format!(
                "`{}` has failed: {}",
                self.text,
                crate::machine::error::cut(&error.to_string(), 200)
            )
        })
    }
}

/// Adds the number of values in a value, and about its bytes.
fn add_size((items, bytes): (usize, usize), value: &Value) -> (usize, usize) {
    let own = (items + 1, bytes + 8);
    match value {
        Value::Array(list) => list.iter().fold(own, add_size),
        Value::Object(map) => map
            .iter()
            .fold(own, |(items, bytes), (key, value)| add_size((items, bytes + key.len()), value)),
        Value::String(text) => (own.0, own.1 + text.len()),
        _ => own,
    }
}

struct Rewriter {
    variables: Variables,
    reads: Vec<Read>,
    uses: Vec<usize>,
    listed: usize,
    /// The variables of the loop that is being rewritten.
    in_loop: Option<[String; 2]>,
    has_loop: bool,
}

impl Rewriter {
    fn rewrite(&mut self, node: &mut IdedExpr, depth: u16) -> Result<(), String> {
        if depth > DEPTH_MAX {
            return Err(format!("has more than {DEPTH_MAX} levels"));
        }
        if let Some(read) = self.path(node) {
            let index =
                self.reads.iter().position(|known| *known == read).unwrap_or(self.reads.len());
            self.reads.extend((index == self.reads.len()).then_some(read));
            self.uses.resize(self.reads.len(), 0);
            self.uses[index] += 1;
            node.expr = Expr::Ident(format!("{VARIABLE_PREFIX}{index}"));
            return Ok(());
        }
        let is_loop = matches!(node.expr, Expr::Comprehension(_));
        let children: Vec<&mut IdedExpr> = match &mut node.expr {
            Expr::Ident(name)
                if self.in_loop.iter().flatten().any(|own| own == name)
                    || TYPES.contains(&name.as_str()) =>
            {
                Vec::new()
            }
            Expr::Ident(name) => {
                let known = match self.variables {
                    Variables::Event => "`event`",
                    Variables::EventAndAsync => "`event` and `async`",
                    Variables::Task => "`task`",
                };
                return Err(format!(
                    "names `{name}`, but there is only {known}; a text needs quotes"
                ));
            }
            Expr::Call(call) if !library::knows(&call.func_name) => {
                return Err(format!("calls `{}`, which the server does not know", call.func_name));
            }
            Expr::Call(call) => {
                call.target.as_deref_mut().into_iter().chain(&mut call.args).collect()
            }
            Expr::Comprehension(_) if self.in_loop.is_some() => {
                return Err("has a loop in a loop, or over the result of one".to_owned());
            }
            Expr::Comprehension(it) => {
                (self.in_loop, self.has_loop) =
                    (Some([it.iter_var.clone(), it.accu_var.clone()]), true);
                vec![
                    &mut it.iter_range,
                    &mut it.accu_init,
                    &mut it.loop_cond,
                    &mut it.loop_step,
                    &mut it.result,
                ]
            }
            Expr::List(list) => {
                self.listed += list.elements.len();
                list.elements.iter_mut().collect()
            }
            Expr::Map(map) => {
                self.listed += map.entries.len();
                let entries = map.entries.iter_mut().filter_map(|entry| match &mut entry.expr {
                    EntryExpr::MapEntry(entry) => Some([&mut entry.key, &mut entry.value]),
                    EntryExpr::StructField(_) => None,
                });
                entries.flatten().collect()
            }
            Expr::Select(select) => vec![&mut *select.operand],
            Expr::Literal(_) => Vec::new(),
            Expr::Struct(_) | Expr::Unspecified => return Err("has a message type".to_owned()),
        };
        children.into_iter().try_for_each(|child| self.rewrite(child, depth + 1))?;
        if is_loop {
            self.in_loop = None;
        }
        if let Expr::Call(call) = &mut node.expr {
            loosen(call);
        }
        Ok(())
    }

    /// The path that a node is, such as `event.data.items[0]`.
    fn path(&self, mut node: &IdedExpr) -> Option<Read> {
        let is_test = matches!(&node.expr, Expr::Select(select) if select.test);
        let mut pointer = String::new();
        loop {
            let (inner, field) = match &node.expr {
                Expr::Select(select) => (&*select.operand, select.field.clone()),
                Expr::Call(call) if call.func_name == operators::INDEX => match &call.args[..] {
                    [inner, IdedExpr { expr: Expr::Literal(LiteralValue::String(key)), .. }] => {
                        (inner, key.inner().to_owned())
                    }
                    [inner, IdedExpr { expr: Expr::Literal(LiteralValue::Int(index)), .. }] => {
                        (inner, index.inner().to_string())
                    }
                    _ => return None,
                },
                Expr::Ident(name) if self.in_loop.iter().flatten().any(|own| own == name) => {
                    return None;
                }
                Expr::Ident(name) => {
                    let is_async = name == "async" && self.variables == Variables::EventAndAsync;
                    let own = if self.variables == Variables::Task { "task" } else { "event" };
                    return (is_async || name == own).then_some(Read {
                        is_async,
                        pointer,
                        is_test,
                    });
                }
                _ => return None,
            };
            pointer = format!("/{}{pointer}", field.replace('~', "~0").replace('/', "~1"));
            node = inner;
        }
    }
}

/// Makes an operator accept the values that JavaScript would.
fn loosen(call: &mut CallExpr) {
    let is_read = |node: &IdedExpr| matches!(&node.expr, Expr::Ident(name) if name.starts_with(VARIABLE_PREFIX));
    let is_accumulator =
        |node: &IdedExpr| matches!(&node.expr, Expr::Ident(name) if name == ACCUMULATOR);
    let is_value = |node: &IdedExpr| match &node.expr {
        Expr::Literal(literal) => !matches!(literal, LiteralValue::Boolean(_)),
        Expr::Call(call) => call.func_name == EITHER,
        _ => is_read(node),
    };
    let conditions = match call.func_name.as_str() {
        operators::LOGICAL_OR if call.args.iter().all(is_value) => {
            return EITHER.clone_into(&mut call.func_name);
        }
        operators::LOGICAL_OR | operators::LOGICAL_AND | operators::LOGICAL_NOT => call.args.len(),
        operators::CONDITIONAL => 1,
        // Otherwise one event without the field would cancel all runs without it.
        operators::EQUALS if call.args.iter().all(is_read) => {
            let null = IdedExpr { id: 0, expr: Expr::Literal(LiteralValue::Null) };
            let exists = call_of(
                operators::NOT_EQUALS,
                call.args.iter().take(1).cloned().chain([null]).collect(),
            );
            call.args = vec![call_of(operators::EQUALS, std::mem::take(&mut call.args)), exists];
            return operators::LOGICAL_AND.clone_into(&mut call.func_name);
        }
        // The library builds the result of `map` and `filter` in place, but only with its own operator.
        operators::ADD if call.args.first().is_some_and(is_accumulator) => return,
        name => {
            if let Some(own) = library::arithmetic(name) {
                own.clone_into(&mut call.func_name);
            }
            return;
        }
    };
    for condition in call.args.iter_mut().take(conditions).filter(|node| is_value(node)) {
        *condition = call_of(IS_TRUE, vec![std::mem::take(condition)]);
    }
}

fn call_of(name: &str, args: Vec<IdedExpr>) -> IdedExpr {
    IdedExpr {
        id: 0,
        expr: Expr::Call(CallExpr { func_name: name.to_owned(), target: None, args }),
    }
}
