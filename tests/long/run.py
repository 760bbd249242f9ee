"""Runs the long tests of a tier, and continues from their recorded results. `./test` calls it.

usage: run.py TIER [--for MINUTES] [--labs 1] [-- FILTER...]
       run.py results | page | check-page
"""

import argparse
import hashlib
import os
import signal
import subprocess
import sys
import time
from collections import Counter
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from pathlib import Path

from inputs import ROOT, Tree
from page import PAGE, render_page
from records import HERE, TRACKED, Result, Test, read_results, read_rows, read_table, record_result
from schedule import Job, choose_job, estimate_minutes, plan_jobs

ONE = str(HERE / "one.sh")
LOGS = Path(os.environ.get("KUBEWRIGHT_RESULTS") or ROOT / "target/results").resolve()
# These variables change what a test proves.
VARIANTS = ["LAB_KUBERNETES", "RUNTIME", "CONFORMANCE", "POINT", "PROGRAM"]
MUST_BE_BUILT = 1


def locate_results() -> Path:
    variant = [os.environ.get(f"KUBEWRIGHT_{name}", "") for name in VARIANTS]
    if any(variant):
        return LOGS / f"results-{hashlib.sha256(repr(variant).encode()).hexdigest()[:8]}.txt"
    return LOGS / "results.txt" if os.environ.get("KUBEWRIGHT_RESULTS") else TRACKED


def choose_tests(tier: str, filters: list[str]) -> list[Test]:
    """A filter also finds a test of another tier, if this one has none."""
    table, chosen = read_table(), []
    for text in filters or [""]:
        matching = [test for test in table if text in test.name]
        found = [test for test in matching if test.is_in(tier)] or (matching if text else [])
        if not found:
            raise SystemExit(f'error: tests/long/table.txt has no test of {tier} with "{text}" in its name')
        chosen += found
    return [test for test in table if test in chosen]


def run_job(job: Job, lab: int) -> dict[str, tuple[str, str]]:
    """The verdict and the seconds of each test that has run to its end."""
    names = [test.name for test in job.tests]
    times, log = LOGS / f"times-{lab}", LOGS / f"{names[0]}.log"
    times.write_text("")
    command = [ONE, "run", str(lab), job.tests[0].tiers[0], *names]
    environment = {**os.environ, "KUBEWRIGHT_TIMES": str(times)}
    with (
        log.open("w", buffering=1) as file,
        subprocess.Popen(
            command, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        ) as child,
    ):
        for line in child.stdout or []:
            text = line.decode(errors="replace")
            file.write(text)
            print(f"[{lab}] {text}", end="", flush=True)
    rows = [row for row in read_rows(times) if row[0] != "suite"]
    # The IAM simulator judges the calls of all stages at the end.
    have_all_failed = child.returncode != 0 and [kind for kind, *_ in rows] == ["test"] * len(names)
    return {
        name: ("failed" if kind == "failed" or have_all_failed else "passed", seconds)
        for kind, seconds, reported in rows
        for name in names
        if reported.endswith(name.partition(".")[2] or name)
    }


class Run:
    def __init__(self, tests: list[Test]) -> None:
        tree = Tree()
        self.tests, self.results = tests, locate_results()
        self.codes = {test.name: tree.name_code(test.name) for test in tests}
        self.errors: list[str] = []
        self.unbuilt: set[str] = set()
        self.lacking: set[str] = set()

    def record(self, name: str, verdict: str, seconds: str) -> None:
        record_result(self.results, name, Result(verdict, time.strftime("%FT%H:%MZ", time.gmtime()), seconds, self.codes[name]))
        if self.results == TRACKED:
            PAGE.write_text(render_page())

    def drop_lacking(self, jobs: list[Job]) -> list[Job]:
        for job in jobs:
            for test in list(job.tests):
                if need := min(self.lacking.intersection(test.needs), default=None):
                    print(f"not run: {test.name}; it needs {need}")
                    self.record(test.name, f"lacks:{need}", "0")
                    job.tests.remove(test)
        return [job for job in jobs if job.tests]

    def check_needs(self, jobs: list[Job]) -> None:
        for need in dict.fromkeys(need for job in jobs for need in job.needs):
            status = subprocess.call([ONE, "check", need])
            if status:
                (self.unbuilt if status == MUST_BE_BUILT else self.lacking).add(need)

    def build_needs(self, job: Job) -> None:
        for need in job.needs:
            if need in self.unbuilt and subprocess.call([ONE, "build", need], stdin=subprocess.DEVNULL):
                self.lacking.add(need)
                self.errors.append(f"the lab could not provide {need}")
            self.unbuilt.discard(need)

    def finish_job(self, job: Job, verdicts: dict[str, tuple[str, str]]) -> bool:
        """False if the code has changed meanwhile."""
        tree = Tree()
        if any(tree.name_code(test.name) != self.codes[test.name] for test in job.tests):
            self.errors.append(f"files changed while {job.tests[0].name} ran, so it is not recorded; repeat the command")
            return False
        for test in job.tests:
            if test.name in verdicts:
                self.record(test.name, *verdicts[test.name])
            else:
                self.errors.append(f"{test.name} has not run to its end, so it is not recorded")
        return True

    def run_jobs(self, pending: list[Job], labs: int, deadline: float) -> None:
        running: dict[Future[dict[str, tuple[str, str]]], tuple[int, Job]] = {}
        with ThreadPoolExecutor(labs) as pool:
            while True:
                pending = [job for job in self.drop_lacking(pending) if time.monotonic() + 60 * job.minutes <= deadline]
                # A build would starve the other lab's cluster.
                ready = [job for job in pending if not running or self.unbuilt.isdisjoint(job.needs)]
                job = choose_job(ready, [job for _, job in running.values()], labs)
                if job and self.unbuilt.intersection(job.needs):
                    self.build_needs(job)
                elif job:
                    pending.remove(job)
                    lab = min({1, 2} - {lab for lab, _ in running.values()})
                    print(f"Lab {lab} runs {', '.join(test.name for test in job.tests)} (about {job.minutes} min)", flush=True)
                    running[pool.submit(run_job, job, lab)] = (lab, job)
                elif not running:
                    return
                else:
                    for done in wait(running, return_when=FIRST_COMPLETED).done:
                        if not self.finish_job(running.pop(done)[1], done.result()):
                            pending = []

    def report(self) -> int:
        results, passed = read_results(self.results), 0
        for test in self.tests:
            result = results.get(test.name)
            verdict = result.verdict if result and result.code == self.codes[test.name] else ""
            passed += verdict == "passed"
            if verdict in ("failed", "flaky"):
                self.errors.append(f"{verdict}: {test.name}")
        print(f"{passed} of {len(self.tests)} tests have passed on this code. The logs are in {LOGS}.")
        for error in self.errors:
            print(f"error: {error}", file=sys.stderr)
        return int(bool(self.errors) or (not passed and bool(self.lacking)))


def show_results() -> None:
    run = Run(read_table())
    results = read_results(run.results)
    columns = ["passed", "failed", "flaky", "lacks", "stale", "never"]

    def classify(test: Test) -> str:
        if test.name not in results:
            return "never"
        return results[test.name].verdict.partition(":")[0] if results[test.name].code == run.codes[test.name] else "stale"

    print(f"{'tier':16}" + "".join(f"{column:>8}" for column in columns) + "  minutes left in one lab, and in two")
    for tier in [*dict.fromkeys(tier for test in run.tests for tier in test.tiers), "long"]:
        tests = [test for test in run.tests if test.is_in(tier)]
        count, jobs = Counter(map(classify, tests)), plan_jobs(tests, results, run.codes)
        numbers = [*(count[column] for column in columns), estimate_minutes(jobs, 1), estimate_minutes(jobs, 2)]
        print(f"{tier:16}" + "".join(f"{number:8}" for number in numbers))


def main(words: list[str]) -> int:
    end = words.index("--") if "--" in words else len(words)
    parser = argparse.ArgumentParser(prog="./test", usage="%(prog)s TIER [--for MINUTES] [--labs 1] [-- FILTER...]")
    parser.add_argument("tier", nargs="+")
    parser.add_argument("--for", dest="minutes", type=float, default=float("inf"))
    parser.add_argument("--labs", type=int, choices=[1, 2], default=2)
    options = parser.parse_args(words[:end])
    tier, deadline = "-".join(options.tier), time.monotonic() + 60 * options.minutes
    if tier == "results":
        # Python would print a traceback if a reader such as `head` closes the pipe.
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
        show_results()
    elif tier == "page":
        PAGE.write_text(render_page())
    elif tier == "check-page":
        if render_page() != PAGE.read_text():
            raise SystemExit("error: docs/tested.md does not show the recorded results; `./test page` writes them")
    else:
        run = Run(choose_tests(tier, words[end + 1 :]))
        jobs = plan_jobs(run.tests, read_results(run.results), run.codes)
        left = sum(len(job.tests) for job in jobs)
        print(
            f"{tier}: {left} of {len(run.tests)} tests are left, for about {estimate_minutes(jobs, options.labs)} min.",
            flush=True,
        )
        LOGS.mkdir(parents=True, exist_ok=True)
        run.check_needs(jobs)
        run.run_jobs(jobs, options.labs, deadline)
        return run.report()
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        print("The tests that were running are not recorded. Repeat the command to continue.", file=sys.stderr)
        sys.exit(130)
