//! `ssh.proxy_command`: a program that carries SSH connections to instances. No shell reads it.

use serde::{Deserialize, Serialize};

/// Words that are separated by spaces, with placeholders.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProxyCommand(pub String);

const PLACEHOLDERS: [&str; 4] = ["{instance_id}", "{address}", "{port}", "{region}"];

impl ProxyCommand {
    pub const SESSION_MANAGER: &str = "aws ssm start-session --region {region} --target {instance_id} \
        --document-name AWS-StartSSHSession --parameters portNumber={port}";
    pub const INSTANCE_CONNECT: &str =
        "aws ec2-instance-connect open-tunnel --region {region} --instance-id {instance_id} --remote-port {port}";

    /// Whether a text names the machine, and has nothing that only a shell or OpenSSH would understand.
    pub fn is_valid(text: &str) -> bool {
        let rest = PLACEHOLDERS.iter().fold(text.to_owned(), |rest, placeholder| rest.replace(placeholder, ""));
        let is_plain = rest.chars().all(|letter| letter.is_ascii_alphanumeric() || " -_./:=,@+".contains(letter));
        let has_program = text.split_whitespace().next().is_some_and(|program| !program.contains(['{', '=']));
        is_plain && has_program && (text.contains("{instance_id}") || text.contains("{address}"))
    }

    pub fn has_words_of(&self, text: &str) -> bool {
        self.0.split_whitespace().eq(text.split_whitespace())
    }

    pub fn uses_session_manager(&self) -> bool {
        self.0.split_whitespace().any(|word| word == "start-session")
    }

    /// The program and its arguments. The values come from the state, so none may be an option, a path or a URL.
    pub fn expand(&self, instance_id: &str, address: &str, port: u16, region: &str) -> Result<Vec<String>, String> {
        let port = port.to_string();
        let mut text = self.0.clone();
        for (placeholder, value) in PLACEHOLDERS.into_iter().zip([instance_id, address, &port, region]) {
            let is_name = value.starts_with(|letter: char| letter.is_ascii_alphanumeric())
                && value.chars().all(|letter| letter.is_ascii_alphanumeric() || ".-".contains(letter));
            if text.contains(placeholder) && !is_name {
                return Err(format!("{value:?} is not a valid {placeholder} for ssh.proxy_command"));
            }
            text = text.replace(placeholder, value);
        }
        Ok(text.split_whitespace().map(str::to_owned).collect())
    }
}
