//! The headings of a plan, in their order.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Section<'a> {
    Network,
    Firewall,
    Roles,
    Names,
    /// By its place in the spec.
    Group(usize, &'a str),
    OtherInstances,
    OtherHosts,
    Runner,
    Volumes,
    Leftovers,
}

impl Section<'_> {
    pub(super) fn title(self) -> String {
        match self {
            Self::Network => "network".into(),
            Self::Firewall => "firewall and SSH key".into(),
            Self::Names => "names".into(),
            Self::Roles => "roles".into(),
            Self::Runner => "unattended repairs".into(),
            Self::Volumes => "volumes".into(),
            Self::Leftovers => "created by Kubernetes".into(),
            Self::Group(_, name) => format!("instance group {name}"),
            Self::OtherHosts => "hosts".into(),
            Self::OtherInstances => "instances".into(),
        }
    }
}
