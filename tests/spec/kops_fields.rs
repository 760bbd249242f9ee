//! A value other than the default changes the imported spec, or gives a note, or its field is listed as meaningless.
//!
//! The fields are those of `kops_fields.yaml`, and an unknown one in each of its sections.
//! `KUBEWRIGHT_KOPS_CRDS=KOPS/k8s/crds` adds every field of kops's API, from a checkout of kops.

use std::collections::BTreeSet;

use kubewright::kops::{Imported, Kind, Note, Options, import};
use serde_json::{Value, json};

use crate::scenario::desk::Desk;

/// A JSON pointer below `base`, and a value for it.
type Case = (String, Value);

fn read_yaml(path: &str) -> Value {
    serde_saphyr::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

fn read_input() -> Value {
    read_yaml("tests/spec/kops_fields.yaml")
}

/// Each object is one line, so that no note moves.
fn import_objects(objects: &Value, state_is_bucket: bool) -> Imported {
    let plane = json!({"role": "Master", "subnets": ["b"]});
    let documents = [
        ("Cluster", "shop.k8s.example.com", &objects["clusters"]),
        ("InstanceGroup", "nodes", &objects["instancegroups"]),
        ("InstanceGroup", "master", &plane),
    ];
    let documents = documents.map(|(kind, name, spec)| {
        json!({"apiVersion": "kops.k8s.io/v1alpha2", "kind": kind, "metadata": {"name": name}, "spec": spec}).to_string()
    });
    let options = Options { public_key: "~/.ssh/id_ed25519.pub".into(), state_is_bucket, ..Options::default() };
    import(&[("k.yaml".into(), documents.join("\n---\n"))], &options).unwrap()
}

fn vary_examples(pointer: &str, example: &Value, cases: &mut Vec<Case>) {
    let other = match example {
        Value::Object(fields) => {
            fields.iter().for_each(|(name, field)| vary_examples(&format!("{pointer}/{name}"), field, cases));
            return cases.push((format!("{pointer}/surprise"), json!(false)));
        }
        Value::Array(items) if items[0].is_object() => return vary_examples(&format!("{pointer}/0"), &items[0], cases),
        Value::Bool(flag) => Some(json!(!flag)),
        Value::String(_) => Some(json!("other")),
        _ => None,
    };
    cases.extend(other.into_iter().chain([example.clone()]).map(|value| (pointer.to_owned(), value)));
}

fn build_example(schema: &Value) -> Value {
    let fields = schema["properties"].as_object().into_iter().flatten();
    match schema["type"].as_str() {
        Some("object") if schema["additionalProperties"].is_object() => {
            json!({"node": build_example(&schema["additionalProperties"])})
        }
        Some("object") => fields.map(|(name, field)| (name.clone(), build_example(field))).collect(),
        Some("array") => json!([build_example(&schema["items"])]),
        Some("boolean") => json!(true),
        Some("integer") => json!(7),
        _ => json!("other"),
    }
}

fn list_cases(input: &Value) -> Vec<Case> {
    let mut cases = vec![];
    for kind in ["clusters", "instancegroups"] {
        let mut examples = vec![input["base"][kind].clone(), input["more"][kind].clone()];
        if let Ok(directory) = std::env::var("KUBEWRIGHT_KOPS_CRDS") {
            let crd = read_yaml(&format!("{directory}/kops.k8s.io_{kind}.yaml"));
            examples.push(build_example(crd.pointer("/spec/versions/0/schema/openAPIV3Schema/properties/spec").unwrap()));
        }
        examples.iter().for_each(|example| vary_examples(&format!("/{kind}"), example, &mut cases));
    }
    cases.sort_by_cached_key(|(pointer, value)| (pointer.clone(), value.to_string()));
    cases.dedup();
    cases
}

fn set_field(base: &Value, pointer: &str, value: &Value) -> Value {
    let mut objects = base.clone();
    let mut place = &mut objects;
    for name in pointer.split('/').skip(1) {
        if name == "0" && place.is_null() {
            *place = json!([null]);
        }
        place = if name == "0" { &mut place[0] } else { &mut place[name] };
    }
    *place = value.clone();
    objects
}

#[test]
fn no_value_is_dropped_silently() {
    let input = read_input();
    let base = &input["base"];
    let unchanged = import_objects(base, true);
    let cases = list_cases(&input);
    let (mut silent, mut unknown) = (BTreeSet::new(), BTreeSet::new());
    for (pointer, value) in cases.iter().filter(|(pointer, value)| base.pointer(pointer) != Some(value)) {
        let changed = import_objects(&set_field(base, pointer, value), true);
        let is_unknown =
            |note: &&Note| note.kind == Kind::Unknown && !note.text.contains("Kubernetes 1.") && !pointer.ends_with("surprise");
        unknown.extend(changed.notes.iter().filter(is_unknown).map(|note| note.field.clone()));
        if changed.spec == unchanged.spec && changed.notes == unchanged.notes {
            let field = Vec::from_iter(pointer.split('/').skip(2).filter(|name| *name != "0")).join(".");
            silent.insert((field, value.to_string().replace('"', "")));
        }
    }
    assert!(unknown.is_empty(), "kops has these fields, so they need rules: {unknown:?}");
    println!("{} values, of which {} change nothing", cases.len(), silent.len());
    let [meaningless, defaults] =
        ["meaningless", "defaults"].map(|key| Vec::from_iter(input[key].as_str().unwrap().split_whitespace()));
    for listed in &meaningless {
        assert!(silent.iter().any(|(field, _)| field == listed), "{listed} is listed, but has a meaning");
    }
    silent.retain(|(field, value)| {
        !meaningless.contains(&field.as_str()) && !defaults.contains(&format!("{field}={value}").as_str())
    });
    assert_eq!(silent, BTreeSet::new());
}

#[tokio::test(start_paused = true)]
async fn a_cluster_with_every_addon_misses_nothing_and_has_a_plan() {
    let base = &read_input()["base"];
    let list_lost = |imported: &Imported| {
        Vec::from_iter(imported.notes.iter().filter(|note| note.kind != Kind::Differs).map(|note| note.field.clone()))
    };
    let in_directory = import_objects(base, false);
    assert_eq!(list_lost(&in_directory), ["etcd backups"], "{:#?}", in_directory.notes);
    assert!(list_lost(&import_objects(base, true)).is_empty());
    let desk = Desk::new();
    let file = desk.world.home.path().join("shop.toml");
    std::fs::write(&file, in_directory.spec).unwrap();
    let _ = desk.run(&format!("create cluster -f {}", file.display())).await.expect(0).says(&["cert-manager", "external-dns"]);
}
