//! The keys of what users add to a cluster and to its machines: add-ons, files, scripts and a proxy.

use crate::cluster::When;
use crate::spec::read::{List, Map};
use crate::spec::table::table;
use crate::spec::values::account::{AddonName, Sha256};
use crate::spec::values::charts::{ChartName, ChartVersion, Namespace, ValuePath};
use crate::spec::values::components::{EnvName, FreeFields};
use crate::spec::values::hooks::{FileMode, FilePath, LongText, NoProxy, ProxyUrl, ScriptName};
use crate::spec::values::hosts::RegistryUrl;
use crate::spec::values::kube::Period;
use crate::spec::values::machine::PathText;
use crate::spec::values::names::GroupName;
use crate::spec::values::net::MirrorUrl;
use crate::spec::values::words::FileWhen;

table! {
    /// A manifest or a Helm chart of your own.
    AddonKeys {
        /// Name, for plans and messages; also that of a chart's release.
        name: AddonName = required;
        /// The manifest, relative to this file. Its text is kept in the state: at most 256 KiB, and no Secret with data.
        file: PathText = optional;
        /// Instead of `file`: the https URL from which a control-plane node downloads it.
        url: MirrorUrl = optional;
        /// Instead of a manifest, a Helm chart: its name in `repository`, `oci://REGISTRY/NAME`, or the https URL or the path of a
        /// `.tgz`. A local file is kept in the state: at most 256 KiB.
        chart: ChartName = optional;
        /// With a chart's name: the URL of its repository.
        repository: RegistryUrl = optional;
        /// With a chart of a repository or a registry: its exact version.
        version: ChartVersion = optional;
        /// The checksum of the manifest or of the packaged chart; required for everything that is downloaded.
        sha256: Sha256 = optional;
        /// With `chart`: the namespace of the release, which is created. Default: `default`.
        namespace: Namespace = optional;
        /// With `chart`: a values file, relative to this file. Its text is kept in the state.
        values_file: PathText = optional;
        /// With `chart`: values that override those of the file.
        values: FreeFields = optional;
        /// With `chart`: secret values from environment variables, such as `"auth.password" = "DB_PASSWORD"`.
        values_env: Map<ValuePath, EnvName> = optional;
        /// Take over a release of this name, or objects of this manifest, that somebody else has created. They are then removed with the add-on.
        take_over: bool = default(false);
        /// Overwrite CRDs of other owners. An older CRD drops fields from live objects.
        take_over_crds: bool = default(false);
    }
}

table! {
    /// Values for Cilium's chart.
    CiliumKeys {
        /// A values file, relative to this file. Its text is kept in the state.
        values_file: PathText = optional;
        /// Values that override those of the file.
        values: FreeFields = optional;
        /// Secret values from environment variables, by their dotted paths.
        values_env: Map<ValuePath, EnvName> = optional;
    }
}

table! {
    /// The HTTP proxy of the machines.
    ProxyKeys {
        /// Its address, as `http://HOST:PORT`.
        url: ProxyUrl = required;
        /// Extra names, domains, addresses and CIDRs that are reached directly. Those of the cluster always are.
        no_proxy: List<NoProxy> = default([]);
        /// Environment variable that holds `USER:PASSWORD`.
        credentials_env: EnvName = optional;
        /// If the proxy intercepts TLS: a PEM file with its CA, relative to this file.
        ca: PathText = optional;
    }
}

table! {
    /// A file on the machines.
    FileKeys {
        /// Absolute path on the machine. Paths that kubewright writes are refused.
        path: FilePath = required;
        /// A text file, relative to this file. Its text is kept in the state: at most 256 KiB, and no private key.
        source: PathText = optional;
        /// Instead of `source`: the text itself.
        content: LongText = optional;
        /// Instead of `source`, for a secret: the environment variable that holds the text.
        content_env: EnvName = optional;
        /// Permissions, in octal; the owner is root. Default: "0644", and "0600" with `content_env`.
        mode: FileMode = optional;
        /// When it is written.
        when: FileWhen = default("before-packages");
        /// The instance groups that get it. Default: all but bastions.
        groups: List<GroupName> = optional;
    }
}

table! {
    /// A script on the machines.
    ScriptKeys {
        /// Name, for plans and messages.
        name: ScriptName = required;
        /// The script, relative to this file. Its text is kept in the state: at most 256 KiB.
        file: PathText = optional;
        /// Instead of `file`: the script itself. Without a `#!` line it runs in `sh -e`.
        run: LongText = optional;
        /// When it runs.
        when: When = default("before-join");
        /// The instance groups that run it. Default: all but bastions.
        groups: List<GroupName> = optional;
        /// How long it may run; at most a day.
        timeout: Period = default("10m");
        /// Variables of your environment that it gets, for secrets.
        env: List<EnvName> = default([]);
    }
}
