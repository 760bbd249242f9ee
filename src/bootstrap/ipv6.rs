//! Carries a machine's IPv6 address to a label that its kubelet cannot set.

use super::failure::Failure;
use super::line::ROOT;
use super::run::{Run, SHORT};
use crate::recipe::ipv6::{READ_ADDRESS, render_label};
use crate::recipe::steps::Step;

impl Run<'_> {
    pub(super) async fn label_ipv6(&mut self, step: &Step) -> Result<(), Failure> {
        let line = self.own_line()?;
        let output = line.script(ROOT, READ_ADDRESS, SHORT, &self.waiting()).await?;
        self.judge_output(line, step, &output).await?;
        let script = render_label(&self.place.machine.node, &String::from_utf8_lossy(&output.stdout)).map_err(Failure::plain)?;
        self.on_control_plane(step, &script).await?;
        self.mark(step).await
    }
}
