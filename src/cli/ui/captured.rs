//! Streams in memory, for tests of whole commands.

use std::io::Write;
use std::sync::{Arc, Mutex};

use super::{Streams, WIDTH, lock};

impl Streams {
    /// Two pipes whose other ends are kept, for tests.
    pub fn captured() -> (Self, Captured) {
        let captured = Captured::default();
        let streams = Self {
            out: Box::new(captured.out.clone()),
            err: Box::new(captured.err.clone()),
            suggestions: Box::new(captured.suggestions.clone()),
            out_colour: false,
            err_colour: false,
            err_terminal: false,
            width: WIDTH,
            height: 24,
        };
        (streams, captured)
    }
}

#[derive(Clone, Debug, Default)]
pub struct Captured {
    pub out: Buffer,
    pub err: Buffer,
    pub suggestions: Buffer,
}

#[derive(Clone, Debug, Default)]
pub struct Buffer(Arc<Mutex<Vec<u8>>>);

impl Buffer {
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&lock(&self.0)).into_owned()
    }
}

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        lock(&self.0).extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
