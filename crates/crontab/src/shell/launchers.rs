//! Looks behind programs that only start something else: wrappers, shells, interpreters and task runners.

use super::words::{Operator, Simple, assigned_name, split};

/// The words of a launcher, the letters of its flags without and with a value, and how many operands precede what it starts.
type Launcher = (&'static str, &'static str, &'static str, usize);

/// Of two entries for one program, the longer one comes first.
const LAUNCHERS: [Launcher; 36] = [
    ("artisan", "q", "", 0),
    ("bash", "celux", "", 0),
    ("bundle exec", "", "", 0),
    ("chronic", "ev", "", 0),
    ("console", "q", "", 0),
    ("dash", "celux", "", 0),
    ("docker compose exec", "T", "uwe", 1),
    ("docker exec", "it", "uwe", 1),
    ("env", "i", "uC", 0),
    ("exec", "", "", 0),
    ("flock", "nsxeoF", "wE", 1),
    ("ionice", "t", "cn", 0),
    ("make", "s", "Cf", 0),
    ("manage.py", "", "", 0),
    ("nice", "0123456789", "n", 0),
    ("node", "", "", 0),
    ("nohup", "", "", 0),
    ("npm run", "s", "", 0),
    ("npx", "y", "", 0),
    ("perl", "w", "", 0),
    ("php", "qf", "cd", 0),
    ("pipenv run", "", "", 0),
    ("poetry run", "", "", 0),
    ("python", "BOmu", "", 0),
    ("rails runner", "", "e", 0),
    ("rails", "", "", 0),
    ("rake", "qs", "", 0),
    ("ruby", "", "", 0),
    ("run-parts", "", "", 0),
    ("sh", "celux", "", 0),
    ("sudo", "EHn", "u", 0),
    ("time", "p", "", 0),
    ("timeout", "v", "ks", 1),
    ("uv run", "", "", 0),
    ("yarn run", "s", "", 0),
    ("zsh", "celux", "", 0),
];
const SHELLS: [&str; 4] = ["bash", "dash", "sh", "zsh"];
/// Long flags without a value, and the letters that stand for them.
const LONG_FLAGS: [(&str, &str); 6] = [
    ("--", ""),
    ("--login", "l"),
    ("--nonblock", "n"),
    ("--quiet", ""),
    ("--report", ""),
    ("--silent", ""),
];

pub(super) fn is_launcher(program: &str) -> bool {
    LAUNCHERS.iter().any(|(words, ..)| words.split(' ').next() == Some(without_version(program)))
}

/// As in `python3.12`.
fn without_version(program: &str) -> &str {
    program.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == '.')
}

/// The simple commands of a text, each without its launchers.
pub(super) fn launched(text: &str) -> Vec<Simple> {
    let mut all = Vec::new();
    for mut simple in split(text) {
        let Some(script) = strip_launchers(&mut simple) else {
            all.push(simple);
            continue;
        };
        let (operator, depth) = (simple.operator, simple.depth);
        // The shell stays as a command without words, for its lock and its variables.
        all.push(Simple { words: Vec::new(), operator: Operator::And, ..simple });
        all.extend(
            launched(&script).into_iter().map(|it| Simple { depth: it.depth + depth + 1, ..it }),
        );
        if let Some(last) = all.last_mut() {
            (last.operator, last.depth) = (operator, depth);
        }
    }
    all
}

/// Returns the text that the last launcher gives to a shell, if it does so.
fn strip_launchers(simple: &mut Simple) -> Option<String> {
    loop {
        let (program, flags, start) = launch(simple)?;
        let is_shell = SHELLS.contains(&program);
        simple.has_try_lock |= program == "flock" && flags.contains('n') && !flags.contains('E');
        simple.reads_profile |= is_shell && flags.contains('l');
        let stripped = Vec::from_iter(simple.words.drain(..start));
        simple
            .assignments
            .extend(stripped.iter().filter_map(|word| assigned_name(word)).map(str::to_owned));
        if is_shell && flags.contains('c') {
            return simple.words.first().cloned();
        }
        if simple.words[0] == "-c" {
            return simple.words.get(1).cloned();
        }
    }
}

/// The launcher, the letters of its flags, and the index of the word that it starts. `None` at any doubt about that word.
fn launch(simple: &Simple) -> Option<(&'static str, String, usize)> {
    let program = without_version(simple.program()?);
    let words = || std::iter::once(program).chain(simple.words[1..].iter().map(String::as_str));
    let fits = |name: &str| name.split(' ').eq(words().take(name.split(' ').count()));
    let &(name, bare, valued, operands) = LAUNCHERS.iter().find(|it| fits(it.0))?;
    let (mut at, mut flags) = (name.split(' ').count(), String::new());
    while let Some(word) =
        simple.words.get(at).filter(|it| it.starts_with('-') || assigned_name(it).is_some())
    {
        at += 1;
        let long = LONG_FLAGS.iter().find(|(flag, _)| flag == word).map(|(_, letters)| *letters);
        let letters = long
            .or_else(|| word.strip_prefix('-').filter(|_| !word.contains('=')))
            .unwrap_or_default();
        let rest = letters.trim_start_matches(|letter| bare.contains(letter));
        let value =
            if rest.is_empty() { None } else { Some(rest.strip_prefix(|it| valued.contains(it))?) };
        flags.push_str(&letters[..letters.len() - value.map_or(0, str::len)]);
        at += usize::from(value == Some(""));
    }
    (at + operands < simple.words.len()).then_some((name, flags, at + operands))
}
