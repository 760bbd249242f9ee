//! A kubeconfig outlives rotations, moves and releases, and takes nobody's entries.

use serde_json::{Value, json};

use super::Team;
use crate::support::world::{NAME, SMALL};

impl Team {
    async fn export(&self, flags: &str) -> (Value, String) {
        let ran = self.run("one", &format!("export kubeconfig{flags}")).await.expect(0);
        let text = std::fs::read_to_string(self.world.home.path().join(".kube/config")).unwrap();
        (serde_saphyr::from_str(&text).unwrap(), crate::support::world::flat(&ran.err))
    }

    /// The issuer of the certificate that kubectl gets.
    async fn run_plugin(&self, config: &Value) -> String {
        let args: Vec<String> = serde_json::from_value(config["users"][0]["user"]["exec"]["args"].clone()).unwrap();
        let answer: Value = serde_json::from_str(&self.type_line(&args.join(" ")).await.expect(0).out).unwrap();
        let (_, pem) =
            x509_parser::pem::parse_x509_pem(answer["status"]["clientCertificateData"].as_str().unwrap().as_bytes()).unwrap();
        pem.parse_x509().unwrap().issuer().to_string()
    }
}

#[tokio::test(start_paused = true)]
async fn the_plugin_follows_new_cas_and_a_moved_state() {
    let team = Team::of(SMALL).await;
    assert_eq!(team.run_plugin(&team.export(" --auth-plugin --valid 12h").await.0).await, "CN=kubernetes");
    team.apply("one", "certs rotate ca").await;
    assert_eq!(team.run_plugin(&team.export("").await.0).await, "CN=kubernetes-2");
    team.apply("one", "certs rotate ca --finish").await;
    let (config, _) = team.export("").await;
    assert!(config.to_string().contains("--valid=43200s") && !config.to_string().contains("-other-"));
    team.apply("one", "state move --to s3://two").await;
    assert_eq!(team.run_plugin(&config).await, "CN=kubernetes-2");
}

#[tokio::test(start_paused = true)]
async fn the_plugin_is_named_by_its_link_on_the_path() {
    let team = Team::of(SMALL).await;
    let link = team.world.home.path().join("kubewright");
    std::os::unix::fs::symlink(std::env::current_exe().unwrap(), &link).unwrap();
    assert_eq!(team.export(" --auth-plugin").await.0["users"][0]["user"]["exec"]["command"], json!(link));
}

#[tokio::test(start_paused = true)]
async fn entries_of_others_keep_working_under_another_name() {
    let team = Team::of(SMALL).await;
    let (own, _) = team.export("").await;
    let (other, admin) = (json!({"server": "https://other.example.com"}), format!("kubernetes-admin@{NAME}"));
    let login = json!({"exec": {"command": "kubelogin"}});
    for (name, cluster, user) in [
        (NAME, &other, "someone"),
        (NAME, &other, &admin),
        ("theirs", &other, "someone"),
        (NAME, &own["clusters"][0]["cluster"], &admin),
    ] {
        let theirs = json!({
            "clusters": [{"name": name, "cluster": cluster}], "users": [{"name": user, "user": login}],
            "contexts": [{"name": NAME, "context": {"cluster": name, "user": user}}],
        });
        std::fs::write(team.world.home.path().join(".kube/config"), theirs.to_string()).unwrap();
        let (config, said) = team.export("").await;
        assert!(said.contains(&format!("context {NAME}-other-1")), "{said}");
        let (kept_cluster, kept_user) = (&config["clusters"][0], &config["users"][0]);
        assert_eq!((&kept_cluster["cluster"], &kept_user["user"]), (cluster, &login));
        assert_eq!(config["contexts"][0]["context"], json!({"cluster": kept_cluster["name"], "user": kept_user["name"]}));
        assert_eq!(team.export("").await.0["contexts"], config["contexts"]);
    }
}
