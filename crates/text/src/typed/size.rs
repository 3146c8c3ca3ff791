//! Sizes with a unit.

/// The bytes of `4MB`, `1.5 TiB` or, as in Kubernetes, `10Gi`. `None` without a unit.
pub fn size(text: &str) -> Option<u64> {
    let text = super::tidy(text).to_lowercase();
    let (number, unit) = text.split_at(text.find(char::is_alphabetic)?);
    let unit = unit.strip_suffix('b').unwrap_or(unit);
    let (letter, base) = unit.strip_suffix('i').map_or((unit, 1000.0), |letter| (letter, 1024.0));
    let (power, _) = (0..).zip(["", "k", "m", "g", "t", "p"]).find(|(_, name)| *name == letter)?;
    let bytes = super::number::<f64>(number)? * f64::powi(base, power);
    (1.0..1e18).contains(&bytes).then_some(bytes as u64)
}
