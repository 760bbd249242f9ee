//! What a command in memory has printed.

use kubewright::cli::ui::Captured;

/// What a command left on the two streams.
#[derive(Debug)]
#[must_use]
pub struct Ran {
    pub command: String,
    pub code: u8,
    pub out: String,
    pub err: String,
    /// The commands that it suggests, in their order.
    pub suggestions: Vec<String>,
}

impl Ran {
    pub fn of(command: String, code: u8, captured: &Captured) -> Self {
        let suggestions = captured.suggestions.text().lines().map(str::to_owned).collect();
        let ran = Self { command, code, out: captured.out.text(), err: captured.err.text(), suggestions };
        super::advice::check_words(&ran);
        ran
    }

    #[track_caller]
    pub fn expect(self, code: u8) -> Self {
        assert_eq!(self.code, code, "{self}");
        self
    }

    /// The texts are somewhere on the streams, wherever lines were broken.
    #[track_caller]
    pub fn says(self, texts: &[&str]) -> Self {
        let flat = flat(&format!("{} {}", self.out, self.err));
        for text in texts {
            assert!(flat.contains(&self::flat(text)), "it does not say {text:?}\n{self}");
        }
        self
    }

    pub fn silent_about(self, text: &str) -> Self {
        // A space at either end is part of what is looked for.
        let edge = |is_there: bool| if is_there { " " } else { "" };
        let phrase = format!("{}{}{}", edge(text.starts_with(' ')), flat(text), edge(text.ends_with(' ')));
        assert!(!flat(&format!("{} {}", self.out, self.err)).contains(&phrase), "it says {text:?}\n{self}");
        self
    }

    /// What holds of every command: no secret, nothing that steers a terminal, nothing too wide for one except what is copied.
    pub fn is_decent(&self, machine: bool) {
        for text in [&self.out, &self.err] {
            assert!(!text.chars().any(|c| c != '\n' && c.is_control()), "control characters: {text:?}");
            for secret in ["PRIVATE KEY", "client-key-data", "<token>"] {
                assert!(!text.contains(secret), "{secret} in\n{self}");
            }
            // Help has a width of its own.
            for line in text.lines().filter(|_| !machine && !text.contains("Usage: ")) {
                let dated = line.starts_with("202") && line.get(19..20) == Some("Z");
                let copied =
                    ["kubewright ", "aws ", "  kubectl ", "  ssh ", "://", ".toml"].iter().any(|sign| line.contains(sign));
                // A word has no place to be broken.
                let words = line.split_whitespace().map(|word| word.chars().count()).max().unwrap_or(0);
                assert!(dated || copied || words > 60 || line.chars().count() <= 80, "wider than 80: {line:?}\n{self}");
            }
        }
    }
}

impl std::fmt::Display for Ran {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "$ kubewright {}\nexit {}\nstdout:\n{}\nstderr:\n{}", self.command, self.code, self.out, self.err)
    }
}

/// Without the places where lines are broken.
pub fn flat(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
