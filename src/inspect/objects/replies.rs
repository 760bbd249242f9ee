//! What `templates/queries/api-objects.sh.j2` prints: the time, and then each body with its HTTP status.

use jiff::Timestamp;

use crate::clean;

const END: &str = "\n== ";

objects! {
    /// The body of an error.
    Status { message: String }
}

pub struct Replies<'a> {
    /// By the clock of the control-plane node.
    pub time: Timestamp,
    pub replies: Vec<Reply<'a>>,
}

pub struct Reply<'a> {
    pub status: u16,
    pub body: &'a str,
}

impl<'a> Replies<'a> {
    /// Fails unless it has exactly so many whole replies.
    pub fn parse(text: &'a str, count: usize) -> Result<Self, String> {
        let timed = text.split_once('\n').and_then(|(time, rest)| Some((time.parse::<Timestamp>().ok()?, rest)));
        let (time, mut rest) = timed.ok_or("the control-plane node has not told its time")?;
        let mut replies = vec![];
        while let Some((body, after)) = rest.split_once(END)
            && let Some((status, after)) = after.split_once('\n')
            && let Ok(status) = status.parse()
        {
            replies.push(Reply { status, body });
            rest = after;
        }
        if replies.len() != count || !rest.is_empty() {
            return Err(format!("the answer of the API has {} whole replies to {count} requests", replies.len()));
        }
        Ok(Self { time, replies })
    }
}

impl std::fmt::Display for Replies<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(f, "{}", self.time)?;
        self.replies.iter().try_for_each(|Reply { status, body }| writeln!(f, "{body}{END}{status}"))
    }
}

/// The message of a Status, or else the text itself, as one short line.
pub fn explain_status(body: &str) -> String {
    let message = serde_json::from_str(body).map_or_else(|_| body.to_owned(), |status: Status| status.message);
    clean::line(&message.trim().chars().take(900).collect::<String>())
}

impl Reply<'_> {
    /// The API server's words for an error. They are shown, and decide nothing.
    pub fn explain(&self) -> String {
        format!("status {}: {}", self.status, explain_status(self.body))
    }
}
