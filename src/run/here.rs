//! Where whoever runs a command has the files that a spec names: keys and bundles lie elsewhere with everybody.
//!
//! A state records where they were with whoever wrote it last. That place is the last resort: the revision has the paths as they were typed.

use std::path::{Path, PathBuf};

use crate::cluster::{Cluster, Packages, SshAuth};
use crate::run::{OperationError, SpecFile};
use crate::spec::{SpecPaths, place};

/// The machine at which a command was typed.
#[derive(Clone, Debug, Default)]
pub struct Here {
    /// Relative paths of a registered spec start here.
    pub folder: PathBuf,
    pub home: Option<PathBuf>,
    /// Named in the place of what a spec names.
    pub key: Option<PathBuf>,
    pub bundle: Option<PathBuf>,
    /// The bundle was named for this command alone: a cluster without one refuses it.
    pub insists: bool,
    /// The build of kubewright that a variable names for the runner.
    pub runner_program: Option<PathBuf>,
    /// The running program, if a Linux machine that has nothing else can run it.
    pub own_program: Option<PathBuf>,
    /// This machine is the cluster's runner.
    pub is_runner: bool,
}

impl Here {
    /// From the folder of this file, if there is one.
    pub(crate) fn beside(&self, file: Option<&SpecFile>) -> Self {
        let folder = file.and_then(|spec| self.folder.join(&spec.file).parent().map(Path::to_owned));
        Self { folder: folder.unwrap_or_else(|| self.folder.clone()), ..self.clone() }
    }

    fn find(&self, typed: &str, recorded: &Path) -> PathBuf {
        match place(typed, &self.folder, self.home.as_deref()) {
            Some(here) if here.exists() || !recorded.exists() => here,
            _ => recorded.to_owned(),
        }
    }

    /// Puts the files of this machine into the model of a spec; `typed` is what that spec says of them, if it is known.
    pub(crate) fn locate(&self, model: &mut Cluster, typed: Option<&SpecPaths>) {
        // The runner has none of these files, and its runs must leave the operator's places in the state.
        if self.is_runner {
            return;
        }
        model.ssh.auth = match (&self.key, typed.map(|typed| &typed.private_key), &model.ssh.auth) {
            (Some(named), ..) => SshAuth::KeyFile(named.clone()),
            (None, Some(None), _) => SshAuth::Agent,
            (None, Some(Some(typed)), SshAuth::KeyFile(recorded)) => SshAuth::KeyFile(self.find(typed, recorded)),
            (None, _, recorded) => recorded.clone(),
        };
        let typed = typed.and_then(|typed| typed.bundle.as_ref());
        if let Packages::Bundle(folder) = &mut model.packages {
            match (&self.bundle, typed) {
                (Some(named), _) => folder.clone_from(named),
                (None, Some(typed)) => *folder = self.find(typed, folder),
                (None, None) => {}
            }
        }
    }

    /// Refuses a bundle of which nothing would be taken.
    pub(crate) fn check(&self, model: &Cluster) -> Result<(), OperationError> {
        match (&self.bundle, &model.packages) {
            (Some(bundle), Packages::Apt { .. }) if self.insists => {
                let why = format!("the cluster's packages come from apt, so the bundle {} would not be used", bundle.display());
                Err(OperationError::Failed(why))
            }
            _ => Ok(()),
        }
    }
}

/// A cluster without the places of its files: what everybody means by its spec.
pub(crate) fn anywhere(cluster: &Cluster) -> Cluster {
    let mut cluster = cluster.clone();
    cluster.ssh.auth = SshAuth::Agent;
    if let Packages::Bundle(folder) = &mut cluster.packages {
        *folder = PathBuf::new();
    }
    cluster
}
