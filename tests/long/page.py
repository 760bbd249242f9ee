"""The results in docs/tested.md. They depend on no digest, so a change of the code does not outdate the page."""

import re
from collections import Counter

from inputs import ROOT, VERSION
from records import TRACKED, Result, Test, read_results, read_table

PAGE = ROOT / "docs/tested.md"
SUMMARY = re.compile(r"^\| tier \| tests \|.*\n(\|.*\n)*", re.MULTILINE)
FEATURE = re.compile(r"^(\|[^|]*\| (?:real|stand-ins|memory) \| `([^`]*)` \|)[^|]*", re.MULTILINE)


def describe(result: Result | None) -> str:
    if result is None:
        return "no result"
    if result.verdict.startswith("lacks:"):
        return f"not run, for lack of `{result.verdict.partition(':')[2]}`"
    return f"{result.verdict} on {result.time[:10]}"


def summarize(tests: list[Test], results: dict[str, Result]) -> str:
    lines = ["| tier | tests | passed | failed or flaky | no result |", "| --- | --- | --- | --- | --- |"]
    for tier in dict.fromkeys(test.tiers[0] for test in tests):
        count = Counter(results[test.name].verdict if test.name in results else "" for test in tests if test.tiers[0] == tier)
        total, bad = sum(count.values()), count["failed"] + count["flaky"]
        lines.append(f"| `{tier}` | {total} | {count['passed']} | {bad} | {total - count['passed'] - bad} |")
    return "\n".join(lines) + "\n"


def render_page() -> str:
    """A result of another version counts as none."""
    tests = [test for test in read_table() if test.is_in("long")]
    results = {name: result for name, result in read_results(TRACKED).items() if result.code.startswith(f"{VERSION}+")}

    def fill(row: re.Match[str]) -> str:
        names = [test.name for test in tests if any(name.startswith(row[2]) for name in (test.name, test.name.partition(".")[2]))]
        return f"{row[1]} {describe(results.get(names[0])) if names else 'in CI'} "

    return SUMMARY.sub(summarize(tests, results), FEATURE.sub(fill, PAGE.read_text()))
