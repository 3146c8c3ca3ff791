//! Converts names of the API between spellings, and finds ids that people have mistyped.

/// A path of a field mask with the names of the API's definitions: `taskQueue.name` becomes `task_queue.name`. Clients
/// use both.
pub fn snake(path: &str) -> String {
    let mut snake = String::with_capacity(path.len());
    for letter in path.chars() {
        if letter.is_ascii_uppercase() {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}

/// `A_B_CD` as `ABCd`, without the prefix.
pub fn camel(name: &str, prefix: &str) -> String {
    let mut text = String::with_capacity(name.len());
    for word in name.strip_prefix(prefix).unwrap_or(name).split('_') {
        let mut letters = word.chars();
        text.extend(letters.next());
        text.extend(letters.flat_map(char::to_lowercase));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::snake;

    #[test]
    fn both_spellings_mean_the_same() {
        for path in ["task_queue.name", "taskQueue.name"] {
            assert_eq!(snake(path), "task_queue.name");
        }
        assert_eq!(snake("priority"), "priority");
    }
}
