//! Kubernetes' quantities, such as `250m` and `1.5Gi`.

use crate::inspect::objects::Labels;
use crate::rolling::workloads::Resources;

pub(super) fn read_resources(amounts: &Labels) -> Resources {
    amounts.iter().filter_map(|(name, amount)| Some((name.clone(), parse_thousandths(amount)?))).collect()
}

fn parse_thousandths(text: &str) -> Option<u128> {
    let binary = ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"].into_iter().zip(1..).map(|(suffix, power)| (suffix, 1024_f64.powi(power)));
    let decimal = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"].into_iter().zip(-3..);
    let mut units = binary.chain(decimal.map(|(suffix, power)| (suffix, 1000_f64.powi(power))));
    let amount = units.find_map(|(suffix, factor)| Some(text.strip_suffix(suffix)?.parse::<f64>().ok()? * factor))?;
    (amount.is_finite() && amount >= 0.0).then(|| (amount * 1000.0).round() as u128)
}

#[cfg(test)]
mod tests {
    #[test]
    fn quantities_are_read_in_thousandths() {
        for (text, want) in [("250m", 250), ("2", 2000), ("1.5Ki", 1_536_000), ("1e3", 1_000_000), ("2M", 2_000_000_000)] {
            assert_eq!(super::parse_thousandths(text), Some(want), "{text}");
        }
        for text in ["", "Gi", "-1", "inf", "NaN", "1x"] {
            assert_eq!(super::parse_thousandths(text), None, "{text}");
        }
    }
}
