//! PersistentVolumes, and the claims for them.

use super::{Metadata, NodeSelector};

objects! {
    Volume { metadata: Metadata, spec: VolumeSpec, status: VolumeStatus }

    VolumeSpec {
        access_modes: Vec<String>,
        claim_ref: ClaimReference,
        storage_class_name: String,
        persistent_volume_reclaim_policy: String,
        node_affinity: VolumeAffinity,
        local: Option<PathSource>,
        host_path: Option<PathSource>,
    }

    ClaimReference { namespace: String, name: String }

    VolumeAffinity { required: NodeSelector }

    PathSource { path: String }

    VolumeStatus { phase: String }

    Claim { metadata: Metadata, spec: ClaimSpec }

    ClaimSpec {
        /// It is empty until the claim is bound.
        volume_name: String,
    }
}

impl Volume {
    pub const PATH: &str = "/api/v1/persistentvolumes";
}

impl Claim {
    pub const PATH: &str = "/api/v1/persistentvolumeclaims";
}
