"""What the commands have cost at each size. It is printed, and never asserted."""

import json
import os
from pathlib import Path

RESULTS = Path(os.environ.get("KUBEWRIGHT_RESULTS") or Path(__file__).resolve().parents[2] / "target").resolve() / "large"
KUBECTL, DRAIN = "kubectl get nodes,pods -A -o json", "delete instance --yes"

# By command, and then by quantity.
type Figures = dict[str, dict[str, float]]


def record_figures(nodes: int, command: str, figures: dict[str, float]) -> None:
    path = RESULTS / str(nodes) / "figures.json"
    known = json.loads(path.read_text()) if path.exists() else {}
    path.write_text(json.dumps(known | {command: figures}, indent=1))


def print_table(heading: list[str], rows: list[list[str]]) -> None:
    print()
    for row in [heading, ["---"] * len(heading), *rows]:
        print(f"| {' | '.join(row)} |")


def show(value: float | None) -> str:
    return "" if value is None else f"{value:,.{2 if value < 10 else 1 if value < 100 else 0}f}"


def compare(one: float | None, other: float | None) -> list[str]:
    """Both, and the first as a multiple of the second."""
    return [show(one), show(other), show(one / other if one is not None and other else None)]


def list_goals(figures: Figures) -> list[list[str]]:
    seconds = [figures.get(command, {}).get("seconds") for command in ("validate", KUBECTL)]
    rows = [[f"seconds of `validate`, beside `{KUBECTL}`", *compare(*seconds), "0.5"]]
    for quantity, what, goal in [("node_mib", "over SSH on the control-plane node", 100), ("mib", "of kubewright", 300)]:
        peaks = [(used[quantity], command) for command, used in figures.items() if command != KUBECTL and quantity in used]
        if peaks:
            peak, command = max(peaks)
            rows.append([f"MiB {what}, in `{command}`, beside the goal", *compare(peak, goal), "1"])
    return rows


def print_figures() -> None:
    """The largest size that has run is compared with the next smaller one."""
    sizes = {int(path.parent.name): json.loads(path.read_text()) for path in RESULTS.glob("*/figures.json")}
    if not sizes:
        raise SystemExit(f"error: no run has left figures in {RESULTS}")
    large, *smaller = sorted(sizes, reverse=True)
    figures: Figures = sizes[large]
    print_table([f"with {large} Nodes", "measured", "beside", "ratio", "goal"], list_goals(figures))
    quantities = {
        "seconds": "seconds",
        "cpu": "CPU seconds of kubewright",
        "node_cpu": "CPU seconds on the node",
        "ssh_kib": "KiB over SSH",
        "mib": "MiB of kubewright",
        "node_mib": "MiB on the node",
    }
    rows = [[f"`{command}`", *(show(used.get(quantity)) for quantity in quantities)] for command, used in figures.items()]
    print_table([f"with {large} Nodes", *quantities.values()], rows)
    if not smaller:
        return

    def compare_sizes(command: str, quantity: str) -> list[str]:
        return compare(*(sizes[size].get(command, {}).get(quantity) for size in (large, smaller[0])))

    rows = [[f"one drain: {quantities[one]}", *compare_sizes(DRAIN, one), "2"] for one in ("cpu", "node_cpu", "ssh_kib")]
    rows += [[f"seconds of `{command}`", *compare_sizes(command, "seconds"), "10"] for command in figures if command != KUBECTL]
    print_table(["growth", f"{large} Nodes", f"{smaller[0]} Nodes", "ratio", "goal"], rows)
