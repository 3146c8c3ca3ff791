//! Modules that import each other in a circle: none of them can be read, tested or changed alone.
//!
//! What counts is what lies side by side in a folder, with everything below it. A module and its parent may use each
//! other, and tests may use everything.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};

use crate::layers::may_use_in_engine;

/// Crates that are only checked directly in `src`. All others are checked at every level.
const SHALLOW: &[&str] = &["test-crates/loadgen", "test-crates/sim", "crates/ui"];

/// `["workflow", "state"]`; the crate itself is empty.
type Module = Vec<String>;

/// What a file says of other modules.
#[derive(Default)]
struct Imports {
    /// Every path that it mentions.
    paths: BTreeSet<Vec<String>>,
    /// What its `use` declarations call by which name. Others may find it there.
    names: BTreeMap<String, Vec<String>>,
}

/// Which part imports which, in one folder; with an example.
type Neighbours = BTreeMap<String, BTreeMap<String, String>>;

/// Checks a crate, given its `src` folder and its files.
pub(crate) fn check(src: &Path, files: &[(&Path, &str)], faults: &mut Vec<String>) {
    let is_test = |module: &Module| module.iter().any(|part| part.starts_with("test"));
    let modules: BTreeMap<Module, Imports> = files
        .iter()
        .filter_map(|(file, text)| Some((module_of(file.strip_prefix(src).ok()?), imports(text))))
        .filter(|(module, _)| !is_test(module))
        .collect();
    let mut folders: BTreeMap<PathBuf, Neighbours> = BTreeMap::new();
    for (module, imports) in &modules {
        for path in &imports.paths {
            let Some(target) = resolve(&modules, module, path, 0) else { continue };
            let above = module.iter().zip(&target).take_while(|(one, other)| one == other).count();
            let (Some(from), Some(to)) = (module.get(above), target.get(above)) else { continue };
            let folder = module[..above].iter().fold(src.to_owned(), |path, part| path.join(part));
            if above == 0 || !SHALLOW.iter().any(|shallow| folder.starts_with(shallow)) {
                let example = format!("{} uses {}", module.join("::"), path.join("::"));
                if folder == Path::new("crates/engine/src") && !may_use_in_engine(from, to) {
                    faults.push(format!("the layer {from} may not use {to}: {example}"));
                }
                let imported = folders.entry(folder).or_default().entry(from.clone());
                imported.or_default().entry(to.clone()).or_insert(example);
            }
        }
    }
    for (folder, neighbours) in folders {
        if let Some(circle) = shortest_circle(&neighbours) {
            let steps = circle.iter().zip(circle.iter().cycle().skip(1));
            let examples: Vec<&str> = steps.map(|(from, to)| &*neighbours[*from][*to]).collect();
            let (names, examples) = (circle.join(" → "), examples.join(", "));
            let first = circle[0];
            faults.push(format!("{}: circle {names} → {first}: {examples}", folder.display()));
        }
    }
}

/// The module of a file, by its path in `src`.
fn module_of(file: &Path) -> Module {
    let parts = file.with_extension("");
    let mut parts: Module = parts.iter().map(|part| part.to_string_lossy().into_owned()).collect();
    if parts.last().is_some_and(|last| ["mod", "lib", "main"].contains(&&**last)) {
        parts.pop();
    }
    parts
}

/// The module that a path leads to, through what other modules re-export.
fn resolve(
    modules: &BTreeMap<Module, Imports>,
    from: &Module,
    path: &[String],
    depth: usize,
) -> Option<Module> {
    let mut at = from.clone();
    let mut rest = path;
    match path.first()?.as_str() {
        "crate" => (at, rest) = (Module::new(), &path[1..]),
        "self" => rest = &path[1..],
        _ => {}
    }
    while rest.first().is_some_and(|part| part == "super") {
        at.pop()?;
        rest = &rest[1..];
    }
    let is_relative = rest.len() == path.len();
    while let Some((part, behind)) = rest.split_first() {
        at.push(part.clone());
        if !modules.contains_key(&at) {
            at.pop();
            let named = modules.get(&at).and_then(|imports| imports.names.get(part));
            return match named.filter(|named| depth < 9 && **named != *path) {
                Some(named) => resolve(modules, &at, &[named, behind].concat(), depth + 1),
                None => (!is_relative || at != *from).then_some(at),
            };
        }
        rest = behind;
    }
    Some(at)
}

/// The shortest way from a part back to itself.
fn shortest_circle(neighbours: &Neighbours) -> Option<Vec<&str>> {
    let circles = neighbours.keys().filter_map(|start| {
        let mut ways = VecDeque::from([vec![start.as_str()]]);
        let mut seen = BTreeSet::new();
        while let Some(way) = ways.pop_front() {
            for next in neighbours.get(*way.last()?).into_iter().flat_map(BTreeMap::keys) {
                if next == start {
                    return Some(way);
                }
                if seen.insert(next) {
                    ways.push_back([&way[..], &[next]].concat());
                }
            }
        }
        None
    });
    circles.min_by_key(Vec::len)
}

/// Reads what a file imports, up to the tests at its end.
fn imports(text: &str) -> Imports {
    let text = text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let lines = text.lines().map(|line| line.split("//").next().unwrap_or_default().trim());
    let code = lines.collect::<Vec<_>>().join("\n");
    let mut imports = Imports::default();
    for statement in code.split(';') {
        if let Some((before, tree)) = statement.rsplit_once("use ")
            && before
                .rsplit('\n')
                .next()
                .is_some_and(|start| start.is_empty() || start.starts_with("pub"))
        {
            expand(&[], tree, &mut imports);
        }
    }
    let is_path = |c: char| c.is_alphanumeric() || c == '_' || c == ':';
    for root in ["crate::", "super::"] {
        for (at, _) in code.match_indices(root).filter(|(at, _)| !code[..*at].ends_with(is_path)) {
            let path = code[at..].split(|c| !is_path(c)).next().unwrap_or_default();
            imports.paths.insert(parts(path));
        }
    }
    imports
}

/// Reads a branch of a `use` declaration.
fn expand(above: &[String], branch: &str, imports: &mut Imports) {
    let (path, inner) = branch.split_once('{').unwrap_or((branch, ""));
    let (path, name) = path.split_once(" as ").unwrap_or((path, ""));
    let mut path = [above, &parts(path)].concat();
    path.pop_if(|last| last == "self" && !above.is_empty());
    if inner.is_empty() {
        let name =
            if name.is_empty() { path.last().cloned() } else { Some(name.trim().to_owned()) };
        imports.names.insert(name.unwrap_or_default(), path.clone());
        imports.paths.insert(path);
        return;
    }
    let mut depth = 0;
    let between = |c: char| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        depth == 0 && c == ',' || depth < 0
    };
    for branch in inner.split(between).filter(|branch| !branch.trim().is_empty()) {
        expand(&path, branch, imports);
    }
}

fn parts(path: &str) -> Vec<String> {
    path.split("::").map(|part| part.trim().to_owned()).filter(|part| !part.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn faults(files: &[(&str, &str)]) -> Vec<String> {
        let files: Vec<_> = files.iter().map(|(file, text)| (Path::new(*file), *text)).collect();
        let mut faults = Vec::new();
        check(Path::new("src"), &files, &mut faults);
        faults
    }

    #[test]
    fn a_circle_is_found_through_what_others_re_export() {
        let found = faults(&[
            ("src/lib.rs", "mod a; mod b; mod c;"),
            ("src/a.rs", "use crate::{b::One as Two, c};"),
            ("src/b/mod.rs", "mod d; pub use d::One;"),
            ("src/b/d.rs", "fn f() { crate::c::g() }"),
            ("src/c.rs", "pub use crate::a::X;"),
        ]);
        assert_eq!(found, ["src: circle a → c → a: a uses crate::c, c uses crate::a::X"]);
    }

    #[test]
    fn parents_tests_and_comments_are_free() {
        let found = faults(&[
            ("src/lib.rs", "mod a; mod b; use a::X;"),
            ("src/a.rs", "use super::Y; // crate::b::Z"),
            ("src/b.rs", "use crate::a::X;\n\n#[cfg(test)]\nmod tests {"),
            ("src/a/tests.rs", "use crate::b::X;"),
        ]);
        assert_eq!(found, Vec::<String>::new());
    }
}
