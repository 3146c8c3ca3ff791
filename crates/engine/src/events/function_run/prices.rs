//! Estimates what the tokens of a language model cost, by list prices.

use std::collections::BTreeMap;
use std::iter::successors;
use std::sync::LazyLock;

/// By model: the US dollars for a million tokens of input, and of output.
static PRICES: LazyLock<BTreeMap<&str, (f64, f64)>> =
    LazyLock::new(|| lines().filter_map(price).collect());

fn lines() -> impl Iterator<Item = &'static str> {
    include_str!("model_prices.txt").lines().filter(|line| !line.starts_with('#'))
}

fn price(line: &str) -> Option<(&str, (f64, f64))> {
    let mut words = line.split(' ');
    Some((words.next()?, (words.next()?.parse().ok()?, words.next()?.parse().ok()?)))
}

/// In US dollars, to a millionth. A version such as `gpt-4o-2024-08-06` costs as much as its model, unless it has a price of its own.
pub(super) fn estimate(model: &str, input_tokens: f64, output_tokens: f64) -> Option<f64> {
    // Gateways put the provider before the name.
    let model = model.rsplit('/').next()?.to_ascii_lowercase();
    let mut names = successors(Some(model.as_str()), |name| Some(name.rsplit_once('-')?.0));
    let (input, output) = names.find_map(|name| PRICES.get(name))?;
    Some((input * input_tokens + output * output_tokens).round() / 1e6)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_model_is_found_by_whole_parts_of_its_name() {
        assert_eq!(PRICES.len(), lines().count());
        let cost = |model| estimate(model, 1000.0, 100.0);
        assert_eq!(cost("gpt-4o"), Some(0.0035));
        assert_eq!(cost("openai/GPT-4o-2099-01-01"), Some(0.0035));
        assert_eq!(cost("gpt-4o-mini-2024-07-18"), Some(0.00021));
        assert_eq!(cost("gpt-4omega"), None);
    }
}
