"""Prepares the lab, and runs the chosen steps inside of it."""

import argparse
import contextlib
import os
import shutil
import subprocess
import sys
import time
import traceback
from collections.abc import Callable

import building
import changing
import reading
from figures import print_figures
from workloads import NODES_OF_A_TEAM

from cluster import NEW_VERSION, OLD_VERSION, Cluster, locate_directory

STEPS: dict[str, Callable[[Cluster], None]] = {
    step.__name__: step
    for step in [
        building.create_cluster,
        building.add_workers,
        building.add_workloads,
        reading.read_cluster,
        reading.time_kubectl,
        reading.refuse_blocked_drain,
        reading.keep_local_volume,
        changing.drain_worker,
        changing.repair_worker,
        changing.roll_workers,
        changing.restore_snapshot,
        changing.try_upgrade,
        changing.finish_upgrade,
        building.delete_cluster,
    ]
}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/large/run", epilog=f"The steps, in their order: {', '.join(STEPS)}.")
    parser.add_argument("steps", nargs="*", metavar="STEP", choices=STEPS, help="default: all")
    parser.add_argument("--nodes", type=int, default=500, help="workers without a machine; the workloads grow with them")
    parser.add_argument("--keep", action="store_true", help="leave the lab and the cluster running, also after a failure")
    parser.add_argument("--figures", action="store_true", help="only print what earlier runs have measured")
    parser.add_argument("--inside", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.nodes < 2 * NODES_OF_A_TEAM or options.nodes % NODES_OF_A_TEAM:
        parser.error(f"--nodes must be a multiple of {NODES_OF_A_TEAM}, and at least {2 * NODES_OF_A_TEAM}")
    options.steps = [name for name in STEPS if name in (options.steps or STEPS)]
    return options


def run_lab(*words: str) -> str:
    return subprocess.check_output(["lab", *words], text=True).strip()


def prepare_lab(nodes: int, steps: list[str]) -> None:
    """Inside of the lab nothing can be downloaded, so all programs are built first."""
    directory = locate_directory(nodes)
    if "create_cluster" in steps:
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        (directory / "kwok").symlink_to(run_lab("kwok"))
    elif not (directory / "kubeconfig").exists():
        raise SystemExit(f"error: there is no cluster of {nodes} Nodes. Begin with:  run --nodes {nodes} --keep create_cluster")
    if "try_upgrade" in steps:
        run_lab("up", "--kubernetes", NEW_VERSION)
        (directory / "patched-etcd.tar").unlink(missing_ok=True)
        (directory / "patched-etcd.tar").symlink_to(run_lab("etcd", "3.5.32-0"))
    if {"create_cluster", "try_upgrade"} & set(steps):
        # New machines get the images of the version that the lab was last started with.
        run_lab("up", "--kubernetes", OLD_VERSION)
    if "create_cluster" in steps:
        run_lab("reset")


def run_steps(nodes: int, steps: list[str]) -> int:
    cluster = Cluster(nodes)
    for name in steps:
        begun, path = time.monotonic(), cluster.directory / f"{name}.log"
        print(f"{nodes} Nodes  {name:24}", end="")
        with path.open("w", buffering=1) as log, contextlib.redirect_stdout(log):
            try:
                if name != "create_cluster":
                    building.keep_kubelets_running()
                STEPS[name](cluster)
                has_passed = True
            except AssertionError, OSError, subprocess.SubprocessError:
                traceback.print_exc(limit=-2, file=log)
                has_passed = False
        print(f"{time.monotonic() - begun:5.0f} s")
        if not has_passed:
            print(*path.read_text().splitlines()[-40:], f"The step {name} did not pass. Its log is {path}.", sep="\n")
            return 1
    return 0


def main() -> int:
    options = parse_options()
    if options.inside:
        return run_steps(options.nodes, options.steps)
    if options.figures:
        print_figures()
        return 0
    if program := os.environ.get("KUBEWRIGHT_PROGRAM"):
        os.environ["KUBEWRIGHT_PROGRAM"] = os.path.abspath(shutil.which(program) or program)
    try:
        prepare_lab(options.nodes, options.steps)
        # The lab's Python has boto3.
        status = subprocess.call(["lab", "exec", "--", "python3", __file__, "--inside", *sys.argv[1:]])
    finally:
        if not options.keep:
            run_lab("down")
    if status == 0 and options.steps == list(STEPS):
        print_figures()
    return status


if __name__ == "__main__":
    sys.exit(main())
