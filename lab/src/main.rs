//! The `lab` program. Everything is in the library, which is empty on systems other than Linux.

use std::process::ExitCode;

fn main() -> ExitCode {
    #[cfg(target_os = "linux")]
    let result = kubewright_lab::main();
    #[cfg(not(target_os = "linux"))]
    let result = Err(anyhow::anyhow!("the lab runs on Linux only; ./demo works without it"));
    result.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}
