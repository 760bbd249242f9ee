//! Specs as people save, copy and type them.

use kubewright::cli::spec_files::load_file;

use crate::spec::world::*;

const NODES: &str = "name = \"nodes\"\n";

#[test]
fn what_a_web_page_or_a_chat_adds_does_not_count() {
    let meant = load(HA).unwrap().cluster;
    for (what, text) in [
        ("a fence", format!("```toml\n{HA}```\n")),
        ("a fence with empty lines around it", format!("\n  ```\n{HA}\n```\n\n")),
        ("no-break spaces", HA.replace(" = ", "\u{a0}=\u{a0}")),
        ("wide spaces at the beginning", HA.replace('\n', "\n\u{3000}\u{2003}")),
        ("a byte-order mark", format!("\u{feff}{HA}")),
    ] {
        let loaded = load(&text).unwrap_or_else(|problems| panic!("{what}\n{}", problems.render(100, false)));
        assert_eq!(loaded.cluster, meant, "{what}");
    }
    let kept = edit(HA, NODES, &format!("{NODES}tags = {{ owner = \"Ada\u{a0}L\" }}\n"));
    assert_eq!(load(&kept).unwrap().cluster.group("nodes").unwrap().launch().unwrap().tags["owner"], "Ada\u{a0}L");
    let half = load(&format!("```toml\n{HA}")).unwrap_err();
    assert!(half.render(100, false).contains("is Markdown"), "{}", half.render(100, false));
}

#[test]
fn text_as_windows_saves_it_is_read() {
    let folder = tempfile::tempdir().unwrap();
    let clusters = folder.path().join("clusters");
    for (file, text) in [(".lab/bundle/VERSION", "1"), ("clusters/key", "")] {
        let path = folder.path().join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    let utf16 = |text: &str, order: fn(u16) -> [u8; 2]| -> Vec<u8> {
        format!("\u{feff}{text}").replace('\n', "\r\n").encode_utf16().flat_map(order).collect()
    };
    let spec = edit(MINIMAL, "~/.ssh/id_ed25519.pub", "key.pub");
    let mut read = vec![];
    for order in [u16::to_le_bytes as fn(u16) -> [u8; 2], u16::to_be_bytes] {
        std::fs::write(clusters.join("key.pub"), utf16(ED25519, order)).unwrap();
        std::fs::write(clusters.join("spec.toml"), utf16(&spec, order)).unwrap();
        let loaded = load_file(&clusters.join("spec.toml"));
        read.push(loaded.unwrap_or_else(|problems| panic!("{}", problems.render(100, false))).cluster);
    }
    assert_eq!(read[0], read[1]);
    assert_eq!(read[0].ssh.public_key, ED25519);
}

#[test]
fn whatever_needs_quotes_is_told_so_and_with_them_it_works() {
    for (line, bare) in [
        ("labels = { example.com/tier = \"general\" }", "example.com/tier"),
        ("labels = { a = \"b\", example.com = \"42\" }", "example.com"),
        ("labels = { tier = a-b }", "a-b"),
        ("tags = { cost.center = \"42\" }", "cost.center"),
        ("tags = { Owner:team = \"42\" }", "Owner:team"),
        ("tags = { Cost Center = \"42\" }", "Cost Center"),
        ("tags = { größe = \"42\" }", "größe"),
        ("tags = { a@b = \"42\", c = \"d\" }", "a@b"),
        ("tags.team/owner = \"ops\"", "team/owner"),
        ("zones = [us-east-1a]", "us-east-1a"),
        ("zones = [\n  \"us-east-1a\", # first\n  us-east-1b,\n]", "us-east-1b"),
        ("taints = [dedicated=gpu:NoSchedule]", "dedicated=gpu:NoSchedule"),
        ("volume = { kind = gp3, size_gib = 70 }", "gp3"),
        ("instance_profile = nodes+web", "nodes+web"),
        ("instance_profile = “nodes”", "“nodes”"),
    ] {
        let text = edit(HA, NODES, &format!("{NODES}{line}\n"));
        let problems = load(&text).unwrap_err();
        let shown = problems.render(120, false);
        let plain = bare.trim_matches(['“', '”']);
        assert_eq!(problems.errors(), 1, "{line}\n{shown}");
        assert!(
            shown.contains("quotes") && shown.contains(&format!("\"{plain}\"")) && shown.contains("help: write "),
            "{line}\n{shown}"
        );
        let right = line.replace(bare, &format!("\"{plain}\""));
        load(&edit(HA, NODES, &format!("{NODES}{right}\n"))).unwrap_or_else(|problems| panic!("{}", problems.render(120, false)));
    }
}

#[test]
fn labels_that_people_set_are_theirs() {
    let labels = [
        "kops.k8s.io/instancegroup",
        "node.kubernetes.io/exclude-from-external-load-balancers",
        "team.k8s.io/owner",
        "kubernetes.io/role",
        "node-role.kubernetes.io/gpu",
        "node-restriction.kubernetes.io/tier",
    ];
    for label in labels {
        let loaded = load(&edit(HA, NODES, &format!("{NODES}labels = {{ \"{label}\" = \"x\" }}\n")));
        assert_eq!(loaded.unwrap().cluster.group("nodes").unwrap().labels[label], "x", "{label}");
    }
}
