//! The files of a registered spec, for whoever runs a command: found by what its revisions say, in the way as it was typed.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::cluster::{Bucket, ChartSource, Cluster, Content, HookAction, MachineFile, Manifest, Packages, SshAuth};
use crate::recorded::State;
use crate::run::{Env, OperationError};
use crate::spec::SpecPaths;
use crate::store::{ClusterStore, Held, StoreError};

/// A spec that was read and checked.
#[derive(Clone, Debug)]
pub struct SpecFile {
    /// As it was typed.
    pub file: String,
    pub bytes: Vec<u8>,
    pub cluster: Cluster,
}

fn names_files(model: &Cluster) -> bool {
    matches!(model.ssh.auth, SshAuth::KeyFile(_)) || matches!(model.packages, Packages::Bundle(_))
}

/// What a revision says of files; `None`: it is gone, or not to be understood any more.
async fn typed(store: &ClusterStore, revision: u32) -> Result<Option<SpecPaths>, OperationError> {
    match store.revision(revision).await {
        Ok(bytes) => Ok(SpecPaths::of(&bytes)),
        Err(StoreError::NoRevision { .. }) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// A spec that was given, as it is to be compared with the registered one.
#[derive(Default)]
pub(crate) struct Given {
    pub cluster: Option<Cluster>,
    /// Keys that are typed otherwise and mean the same here: with others they may mean something else.
    pub retyped: Vec<String>,
    pub warnings: Vec<String>,
}

impl Given {
    /// What is typed as before means what it meant, wherever everybody has it.
    fn compare(&mut self, is: &SpecPaths, was: &SpecPaths, state: &State) {
        let (Some(cluster), registered) = (&mut self.cluster, &state.model) else { return };
        match (is.private_key == was.private_key, cluster.ssh.auth == registered.ssh.auth) {
            (true, _) => cluster.ssh.auth.clone_from(&registered.ssh.auth),
            (false, true) => self.retyped.push("ssh.private_key".into()),
            (false, false) => {}
        }
        if let (Packages::Bundle(folder), Packages::Bundle(before)) = (&mut cluster.packages, &registered.packages) {
            match (is.bundle == was.bundle, folder == before) {
                (true, _) => folder.clone_from(before),
                (false, true) => self.retyped.push("packages.bundle".into()),
                (false, false) => {}
            }
        }
        if is.public_key != was.public_key && cluster.ssh.public_key == registered.ssh.public_key {
            self.retyped.push("ssh.public_key".into());
        }
        // In his home everybody has a key of his own.
        let own = is.public_key.as_ref().filter(|path| path.starts_with('~') && was.public_key.as_ref() == Some(*path));
        let (here, there) = (&mut cluster.ssh.public_key, &registered.ssh.public_key);
        if let Some(path) = own.filter(|_| state.has_run() && here != there) {
            let key = |line: &str| line.split_whitespace().take(2).map(str::to_owned).collect::<Vec<_>>();
            if key(here) != key(there) {
                self.warnings.push(format!(
                    "{path} is not the key that the cluster's machines accept, which stays; to change it, write the new \
                        key itself into ssh.public_key"
                ));
            }
            here.clone_from(there);
        }
    }
}

impl Env {
    /// Puts the files of this machine into the models of a state, and into that of a spec which may follow it.
    pub(crate) async fn locate(
        &self,
        store: &ClusterStore,
        state: Option<&mut State>,
        spec: Option<&SpecFile>,
    ) -> Result<Given, OperationError> {
        let here = self.here.beside(spec);
        let mut given = Given { cluster: spec.map(|spec| spec.cluster.clone()), ..Given::default() };
        if let Some(cluster) = &mut given.cluster {
            here.locate(cluster, None);
            here.check(cluster)?;
        }
        let bucket = self.bucket(state.as_deref());
        if let Some(schedule) = given.cluster.as_mut().and_then(|cluster| cluster.schedule.as_mut()) {
            schedule.bucket.clone_from(&bucket);
        }
        let Some(state) = state else { return Ok(given) };
        if let Some(schedule) = &mut state.model.schedule {
            schedule.bucket = bucket;
        }
        if let Some(cluster) = &mut given.cluster {
            cluster.follow(state.applied_model.as_ref().unwrap_or(&state.model));
        }
        let is = spec.and_then(|spec| SpecPaths::of(&spec.bytes));
        let names_key = is.as_ref().is_some_and(|typed| typed.public_key.is_some());
        let was = match names_key || names_files(&state.model) || given.cluster.as_ref().is_some_and(names_files) {
            true => typed(store, state.revision).await?,
            false => None,
        };
        if spec.is_none() {
            here.check(&state.model)?;
        }
        here.locate(&mut state.model, was.as_ref());
        if let Some(model) = &mut state.applied_model {
            let older = match names_files(model) && state.applied != state.revision {
                true => typed(store, state.applied).await?,
                false => None,
            };
            here.locate(model, older.as_ref().or(was.as_ref().filter(|_| state.applied == state.revision)));
        }
        if let (Some(is), Some(was)) = (is, was) {
            given.compare(&is, &was, state);
        }
        Ok(given)
    }

    /// Where scheduled snapshots go. Somebody who names no KMS key does not take it away from them.
    fn bucket(&self, state: Option<&State>) -> Option<Bucket> {
        let bucket = self.objects.bucket()?;
        let before =
            state.and_then(|state| state.model.schedule.as_ref()?.bucket.clone()).filter(|before| before.name == bucket.name);
        Some(Bucket { kms_key: bucket.kms_key.or_else(|| before?.kms_key), ..bucket })
    }

    /// The state of a registered cluster for whoever connects to its machines.
    pub(crate) async fn reached(&self, name: &str) -> Result<(ClusterStore, Held), OperationError> {
        let (store, mut held) = self.held(name).await?;
        if let Some(limit) = self.check_order(&store, &held.state).await? {
            return Err(OperationError::Unfinished(limit.refusal));
        }
        self.locate(&store, Some(&mut held.state), None).await?;
        Ok((store, held))
    }
}

/// What the files that the registered spec names held when it was registered, by their names in it: for those who do not have them.
pub async fn registered_files(env: &Env, cluster: &str) -> Result<BTreeMap<String, Vec<u8>>, OperationError> {
    let (store, held) = env.held(cluster).await?;
    Ok(typed(&store, held.state.revision).await?.map(|typed| list_named_files(typed, &held.state.model)).unwrap_or_default())
}

/// What the files that a spec names hold according to its model, by their names in it.
pub fn list_named_files(typed: SpecPaths, model: &Cluster) -> BTreeMap<String, Vec<u8>> {
    let mut files = BTreeMap::new();
    files.extend(typed.public_key.map(|name| (name, model.ssh.public_key.clone())));
    files.extend(typed.bundle.map(|folder| (format!("{folder}/VERSION"), format!("v{}\n", model.kubernetes))));
    if let Packages::Apt { key_text, .. } = &model.packages {
        files.extend(typed.signing_key.zip(key_text.clone()));
    }
    files.extend(typed.patches.into_iter().zip(model.components.patches.iter().map(|patch| patch.text.clone())));
    let components = [&model.components.api_server, &model.components.controller_manager, &model.components.scheduler];
    for (paths, component) in typed.files.into_iter().zip(components) {
        files.extend(paths.into_iter().filter_map(|(name, path)| Some((path, component.files.get(&name)?.clone()))));
    }
    files.extend(typed.proxy_ca.zip(model.proxy.as_ref().and_then(|proxy| proxy.ca.clone())));
    files.extend(typed.events_ca.zip(model.components.events_etcd.as_ref().map(|etcd| etcd.ca.clone())));
    files.extend(typed.cilium_values.zip(model.cilium.file.clone()));
    for provider in model.login.iter().flat_map(|login| &login.oidc) {
        files.extend(typed.oidc_cas.get(&provider.issuer).cloned().zip(provider.ca.clone()));
    }
    for hook in &model.hooks {
        let (name, text) = match &hook.action {
            HookAction::File(MachineFile { path, content: Content::Text(text), .. }) => (path, text),
            HookAction::Script(script) => (&script.name, &script.text),
            HookAction::File(_) => continue,
        };
        files.extend(typed.hooks.get(name).map(|source| (source.clone(), text.clone())));
    }
    let mut archives = vec![];
    for addon in &model.addons {
        let path = typed.addons.get(&addon.name).cloned();
        match &addon.manifest {
            Manifest::Text(text) => files.extend(path.zip(Some(text.clone()))),
            Manifest::Chart(chart) => {
                files.extend(typed.values.get(&addon.name).cloned().zip(chart.values.file.clone()));
                if let ChartSource::Archive(encoded) = &chart.source {
                    archives.extend(path.zip(STANDARD.decode(encoded).ok()));
                }
            }
            Manifest::Url { .. } => {}
        }
    }
    for group in &model.groups {
        let names = typed.group_patches.get(&group.name).into_iter().flatten().cloned();
        files.extend(names.zip(group.settings.patches.iter().map(|patch| patch.text.clone())));
    }
    files.into_iter().map(|(name, text)| (name, text.into_bytes())).chain(archives).collect()
}
