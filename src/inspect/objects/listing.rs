//! A request for objects, together with what is kept of each one.

use std::any::Any;

use jiff::Timestamp;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// Makes a text one segment of a path, or one value of a query.
pub fn encode(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    utf8_percent_encode(text, RESERVED).to_string()
}

/// One GET of the API.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Request {
    pub path: String,
    pub label_selector: String,
    pub field_selector: String,
    /// The API server may leave out all but the metadata.
    pub is_metadata_enough: bool,
    /// `None`: the path is that of one object.
    pub page: Option<Page>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Page {
    pub limit: usize,
    /// It is empty for the first page.
    pub token: String,
}

/// The path with its query.
impl std::fmt::Display for Request {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (limit, token) =
            self.page.as_ref().map_or_else(Default::default, |page| (page.limit.to_string(), page.token.clone()));
        let query = [
            ("labelSelector", &self.label_selector),
            ("fieldSelector", &self.field_selector),
            ("limit", &limit),
            ("continue", &token),
        ];
        f.write_str(&self.path)?;
        for (index, (name, value)) in query.into_iter().filter(|(_, value)| !value.is_empty()).enumerate() {
            write!(f, "{}{name}={}", if index == 0 { '?' } else { '&' }, encode(value))?;
        }
        Ok(())
    }
}

/// A [`Listing`] of any type, so that one call can carry several.
pub trait Reading: Any + Send + Sync {
    fn request(&self) -> &Request;

    /// Forgets all pages. The first one is asked for at this time of the control plane.
    fn begin(&mut self, time: Timestamp);

    /// Reduces a page, and returns the token of the next one. That is empty after the last page.
    fn take_page(&mut self, body: &str) -> Result<String, serde_json::Error>;
}

type ReadPage<T> = Box<dyn Fn(&str, &mut Vec<T>) -> Result<String, serde_json::Error> + Send + Sync>;

/// Objects to read. It keeps only what its function makes of each, so a large list never lies in memory.
pub struct Listing<T> {
    request: Request,
    read_page: ReadPage<T>,
    pub items: Vec<T>,
    /// The control plane's time just before the objects were read.
    pub time: Timestamp,
}

/// Both fields are required, so that no other object passes for an empty list.
#[derive(Deserialize)]
#[serde(bound(deserialize = "O: Deserialize<'de>"))]
struct List<O> {
    metadata: ListMetadata,
    #[serde(deserialize_with = "super::read_nullable")]
    items: Vec<O>,
}

#[derive(Deserialize)]
struct ListMetadata {
    #[serde(default, rename = "continue")]
    token: String,
}

impl<T> Listing<T> {
    /// The objects of a collection.
    pub fn all<O: DeserializeOwned>(path: impl Into<String>, reduce: impl Fn(O) -> Option<T> + Send + Sync + 'static) -> Self {
        let request = Request { path: path.into(), page: Some(Page::default()), ..Request::default() };
        let read_page = move |body: &str, items: &mut Vec<T>| {
            let page: List<O> = serde_json::from_str(body)?;
            items.extend(page.items.into_iter().filter_map(&reduce));
            Ok(page.metadata.token)
        };
        Self { request, read_page: Box::new(read_page), items: vec![], time: Timestamp::UNIX_EPOCH }
    }

    /// One object. There is no item if the API server says that it does not exist.
    pub fn one<O: DeserializeOwned>(path: impl Into<String>, reduce: impl Fn(O) -> Option<T> + Send + Sync + 'static) -> Self {
        let request = Request { path: path.into(), ..Request::default() };
        let read_page = move |body: &str, items: &mut Vec<T>| {
            items.extend(reduce(serde_json::from_str(body)?));
            Ok(String::new())
        };
        Self { request, read_page: Box::new(read_page), items: vec![], time: Timestamp::UNIX_EPOCH }
    }

    #[must_use]
    pub fn with_labels(mut self, selector: impl Into<String>) -> Self {
        self.request.label_selector = selector.into();
        self
    }

    #[must_use]
    pub fn with_fields(mut self, selector: impl Into<String>) -> Self {
        self.request.field_selector = selector.into();
        self
    }

    #[must_use]
    pub fn only_metadata(mut self) -> Self {
        self.request.is_metadata_enough = true;
        self
    }
}

impl<T: Send + Sync + 'static> Reading for Listing<T> {
    fn request(&self) -> &Request {
        &self.request
    }

    fn begin(&mut self, time: Timestamp) {
        (self.items, self.time) = (vec![], time);
    }

    fn take_page(&mut self, body: &str) -> Result<String, serde_json::Error> {
        (self.read_page)(body, &mut self.items)
    }
}
