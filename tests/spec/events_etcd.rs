//! `[etcd.events]`: what is refused, and what the API server gets.

use kubewright::spec::{Loaded, Problems};

use crate::spec::world::{Files, MINIMAL, load_with, problems};

const TABLE: &str = "etcd.events = { endpoints = ['https://b.example:2379', 'https://10.0.0.9:2379'], ca = 'company-ca.crt' }";

fn load_lines(lines: &str) -> Result<Loaded, Problems> {
    let files = Files::default()
        .with("/specs/clusters/cut.crt", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")
        .with("/specs/clusters/key.crt", "-----BEGIN PRIVATE KEY-----\n");
    load_with(format!("{lines}\n{MINIMAL}").as_bytes(), &files)
}

#[test]
fn one_mistake_is_one_error_at_its_line() {
    let urls = [
        "http://a:1",
        "a:1",
        "https://a",
        "https://a:0",
        "https://a:+1",
        "https://a:1/b",
        "https://a;b:1",
        "https://u@a:1",
        "https://0.0.0.0:1",
    ];
    let urls = urls.map(|url| (TABLE.replace("https://b.example:2379", url), "https URL"));
    let others = [
        ("etcd.events = { endpoints = [], ca = 'company-ca.crt' }".into(), "at least one"),
        (TABLE.replace("b.example", "10.0.0.9"), "twice"),
        (TABLE.replace("company-ca", "cut"), "damaged"),
        (TABLE.replace("company-ca", "key"), "private key"),
        (format!("api_server.extra_args.etcd-cafile = '/a'\n{TABLE}"), "beside"),
        (format!("api_server.extra_args.etcd-servers-overrides = '/pods#a,/events#b'\n{TABLE}"), "remove one"),
    ];
    for (lines, says) in urls.into_iter().chain(others) {
        let found = problems(load_lines(&lines));
        let place = found.list.iter().find(|problem| problem.message.contains(says)).and_then(|problem| problem.place.as_ref());
        assert_eq!((found.errors(), place.map(|place| place.line)), (1, Some(1)), "{lines}\n{}", found.render(400, false));
    }
}

#[test]
fn overrides_of_the_spec_are_kept() {
    for (own, table, flag) in [
        ("/events#https://c:1", "", "/events#https://c:1"),
        ("/pods#https://c:1", TABLE, "/events#https://10.0.0.9:2379;https://b.example:2379,/pods#https://c:1"),
    ] {
        let cluster = load_lines(&format!("api_server.extra_args.etcd-servers-overrides = '{own}'\n{table}")).unwrap().cluster;
        let flags = cluster.components.spelt_out().api_server.extra_args;
        assert_eq!(flags["etcd-servers-overrides"], flag);
        assert_eq!(flags.contains_key("etcd-cafile"), !table.is_empty());
    }
}

#[test]
fn the_api_server_reaches_it_without_the_proxy() {
    let proxy = "proxy.url = 'http://gate:3128'\nlogin.oidc = [{ issuer = 'https://a.example', client_id = 'a' }]";
    let variables = load_lines(&format!("{proxy}\n{TABLE}")).unwrap().cluster.api_server_proxy();
    assert!(variables.iter().any(|(name, hosts)| name == "NO_PROXY" && hosts.contains(",b.example")), "{variables:?}");
}
