"""Runs as root on a machine until its input is closed, and then prints what the other SSH sessions have used."""

import json
import os
import select
import subprocess
import sys
from collections import Counter
from pathlib import Path
from typing import NamedTuple

# Seconds between two samples of the memory.
PAUSE = 0.05
# Rules without a target only count.
RULES = [["INPUT", "-p", "tcp", "--dport", "22"], ["OUTPUT", "-p", "tcp", "--sport", "22"]]


class Process(NamedTuple):
    name: str
    parent: int
    # With those of the children that it has waited for.
    ticks: int
    pages: int


def list_processes() -> dict[int, Process]:
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            head, _, tail = Path(f"/proc/{pid}/stat").read_text().rpartition(")")
        except OSError:
            continue
        if fields := tail.split():
            found[int(pid)] = Process(head.partition("(")[2], int(fields[1]), sum(map(int, fields[11:15])), int(fields[21]))
    return found


def list_sessions() -> dict[int, list[Process]]:
    """The processes of each SSH connection, except for that of this program."""
    processes, line = list_processes(), [os.getpid()]
    while processes[line[-1]].parent != 1:
        line.append(processes[line[-1]].parent)
    *_, own, listener = line

    def list_children(parent: int) -> list[int]:
        return [pid for pid, process in processes.items() if process.parent == parent]

    def list_tree(root: int) -> list[Process]:
        return [processes[root], *(process for child in list_children(root) for process in list_tree(child))]

    return {pid: list_tree(pid) for pid in list_children(listener) if pid != own}


def count_ticks(sessions: dict[int, list[Process]]) -> Counter[int]:
    return Counter({pid: sum(process.ticks for process in session) for pid, session in sessions.items()})


def count_bytes() -> int:
    total = 0
    for chain, *match in RULES:
        rules = subprocess.check_output(["iptables", "-w", "-t", "mangle", "-S", chain, "-v"], text=True)
        total += sum(int(rule.split()[-1]) for rule in rules.splitlines() if " ".join(match[-2:]) + " -c " in rule)
    return total


def main() -> None:
    for rule in RULES:
        if subprocess.call(["iptables", "-w", "-t", "mangle", "-C", *rule], stderr=subprocess.DEVNULL):
            subprocess.check_call(["iptables", "-w", "-t", "mangle", "-I", *rule])
    sent, before, pages = count_bytes(), count_ticks(list_sessions()), 0
    ticks = before.copy()
    print("ready", flush=True)
    while not select.select([sys.stdin], [], [], PAUSE)[0]:
        sessions = list_sessions()
        # sshd does not inherit the CPU time of a connection that is closed, so the highest count of each is kept.
        ticks |= count_ticks(sessions)
        pages = max(pages, sum(one.pages for session in sessions.values() for one in session if not one.name.startswith("sshd")))
    figures = {
        "node_mib": pages * os.sysconf("SC_PAGE_SIZE") / 2**20,
        "node_cpu": (ticks - before).total() / os.sysconf("SC_CLK_TCK"),
        "ssh_kib": (count_bytes() - sent) / 1024,
    }
    print(json.dumps(figures))


main()
