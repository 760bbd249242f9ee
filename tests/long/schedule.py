"""Which long test runs next, and beside which other one."""

from dataclasses import dataclass, replace

from records import Result, Test


@dataclass
class Job:
    """One test, or stages that share a cluster."""

    tests: list[Test]
    load: str

    @property
    def minutes(self) -> int:
        return sum(test.minutes for test in self.tests)

    @property
    def needs(self) -> list[str]:
        return list(dict.fromkeys(need for test in self.tests for need in test.needs))


def plan_jobs(tests: list[Test], results: dict[str, Result], codes: dict[str, str]) -> list[Job]:
    """All that has not passed on this code, the stalest first. What has failed on it comes last, so short runs get past it."""
    current = {
        test.name: results[test.name].verdict
        for test in tests
        if test.name in results and results[test.name].code == codes[test.name]
    }

    def rank(test: Test) -> tuple[bool, str, bool]:
        has_passed = test.name in results and results[test.name].verdict == "passed"
        return current.get(test.name) == "failed", results[test.name].time if has_passed else "", "gate" not in test.tiers

    jobs: dict[str, Job] = {}
    for test in sorted(tests, key=rank):
        if test.name in results and results[test.name].verdict == "passed":
            # The lab's start and the rounding take about a minute.
            test = replace(test, minutes=int(results[test.name].seconds) // 60 + 1)
        if current.get(test.name) == "failed":
            # Neither another lab nor an earlier stage can be the cause then.
            jobs[test.name] = Job([test], "alone")
        elif current.get(test.name) not in ("passed", "flaky"):
            job = jobs.setdefault(test.cluster if "@" in test.cluster else test.name, Job([], "waits"))
            job.tests.append(test)
            job.load = min(job.load, test.load, key=["alone", "busy", "waits"].index)
    return list(jobs.values())


def choose_job(pending: list[Job], running: list[Job], labs: int) -> Job | None:
    """Two cores carry a second lab only if one of the two mostly waits."""
    if not running:
        return next(iter(pending), None)
    if len(running) >= labs:
        return None
    # Tests that wait are kept for the busy ones, which can have no other neighbour.
    loads = {"alone": [], "busy": ["waits"], "waits": ["busy", "waits"]}[running[0].load]
    return next((job for load in loads for job in pending if job.load == load), None)


def estimate_minutes(jobs: list[Job], labs: int) -> int:
    """Without the builds of the lab. It assumes that neither lab slows the other down."""
    pending, now = list(jobs), 0
    running: list[tuple[int, Job]] = []
    while pending or running:
        if job := choose_job(pending, [job for _, job in running], labs):
            pending.remove(job)
            running = sorted([*running, (now + job.minutes, job)], key=lambda entry: entry[0])
        else:
            now = running.pop(0)[0]
    return now
