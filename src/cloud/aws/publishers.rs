//! Who publishes the official images in each partition of AWS: accounts of one partition are unknown in the others.

/// The accounts of a publisher by partition. Canonical: "Ubuntu on AWS", how to find and verify images. Debian publishes in `aws` alone
/// (wiki.debian.org/Cloud/AmazonEC2Image). Of Amazon Linux, Rocky Linux and AlmaLinux only those of `aws` are known here.
const PUBLISHERS: &[&[(&str, &str)]] = &[
    &[("aws", "099720109477"), ("aws-cn", "837727238323"), ("aws-us-gov", "513442679011")],
    &[("aws", "136693071363")],
    &[("aws", "137112412989")],
    &[("aws", "792107900819")],
    &[("aws", "764336703387")],
];

/// The partition of a region, as ARNs begin with it.
pub fn partition(region: &str) -> &'static str {
    match region.split('-').next() {
        Some("cn") => "aws-cn",
        Some("us") if region.starts_with("us-gov-") => "aws-us-gov",
        _ => "aws",
    }
}

/// The account by which a publisher goes in this region; `owner` is the one of `aws`. `None`: it publishes nothing there.
pub fn account<'a>(owner: &'a str, region: &str) -> Option<&'a str> {
    let Some(accounts) = PUBLISHERS.iter().find(|accounts| accounts.contains(&("aws", owner))) else { return Some(owner) };
    accounts.iter().find(|(of, _)| *of == partition(region)).map(|(_, account)| *account)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::ImageAlias;

    #[test]
    fn each_partition_has_its_own_accounts() {
        for (region, name, ubuntu, debian) in [
            ("us-east-1", "aws", Some("099720109477"), Some("136693071363")),
            ("eu-central-2", "aws", Some("099720109477"), Some("136693071363")),
            ("cn-northwest-1", "aws-cn", Some("837727238323"), None),
            ("us-gov-west-1", "aws-us-gov", Some("513442679011"), None),
        ] {
            assert_eq!(partition(region), name);
            assert_eq!(account(ImageAlias::Ubuntu2404.owner(), region), ubuntu, "{region}");
            assert_eq!(account(ImageAlias::Debian12.owner(), region), debian, "{region}");
            assert_eq!(account("amazon", region), Some("amazon"));
        }
    }
}
