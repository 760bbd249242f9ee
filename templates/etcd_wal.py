"""Reads the end of an etcd member's write-ahead log, and commits it.

etcd acknowledges a write once its entry is on the disks of a quorum. The commit index follows later, and is never synced by itself.
`--force-new-cluster` drops the entries behind that index, so it would lose acknowledged writes. `commit` raises the index to the last
entry, as the election of this member would. The format is that of etcd's `server/storage/wal`, and is the same from 3.5 to 3.7.
"""

import json
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

METADATA, ENTRY, STATE, SNAPSHOT = 1, 2, 3, 5
SECTOR = 512


@dataclass
class Log:
    cluster: int = 0
    # The term and the index of the last entry.
    last: tuple[int, int] = (0, 0)
    term: int = 0
    commit: int = 0
    # The checksum of the last whole record, and where that ends in its file.
    checksum: int = 0
    end: int = 0


def update_checksum(checksum: int, data: bytes) -> int:
    """CRC-32C. Each record continues the checksum of the one before it."""
    checksum ^= 0xFFFFFFFF
    for byte in data:
        checksum ^= byte
        for _ in range(8):
            checksum = checksum >> 1 ^ (0x82F63B78 if checksum & 1 else 0)
    return checksum ^ 0xFFFFFFFF


def read_varint(data: bytes, position: int) -> tuple[int, int]:
    value = 0
    for count, byte in enumerate(data[position : position + 10]):
        value |= (byte & 0x7F) << 7 * count
        if byte < 0x80:
            return value, position + count + 1
    raise ValueError("a number has no end")


def write_varint(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + write_varint(value >> 7)


def parse_message(data: bytes) -> tuple[list[int], bytes]:
    """The numbers of a protobuf message by their field, and its one field of bytes."""
    numbers, payload, position = [0] * 16, b"", 0
    while position < len(data):
        key = data[position]
        if not 8 <= key < 0x80:
            raise ValueError("a record is damaged")
        value, position = read_varint(data, position + 1)
        if key & 7 == 0:
            numbers[key >> 3] = value
        else:
            payload, position = data[position : position + value], position + value
    return numbers, payload


def write_numbers(*numbers: int) -> bytes:
    return b"".join(bytes([field << 3]) + write_varint(value) for field, value in enumerate(numbers, 1))


def list_frames(data: bytes) -> Iterator[tuple[int, int, int]]:
    """Where each record begins and ends, and where its padding ends. The rest of a file is zeros."""
    end = 0
    while header := int.from_bytes(data[end : end + 8], "little"):
        start, length = end + 8, header & (1 << 56) - 1
        end = start + length + (header >> 56 & 7)
        if end > len(data):
            return
        yield start, start + length, end


def is_torn(data: bytes, start: int, stop: int, checksum: int) -> bool:
    """etcd's own rule: a sector of the record was never written. It finds any other damage when it starts."""
    sectors = (data[max(start, at) : min(stop, at + SECTOR)] for at in range(start - start % SECTOR, stop, SECTOR))
    if all(any(sector) for sector in sectors):
        return False
    try:
        numbers, payload = parse_message(data[start:stop])
    except ValueError:
        return True
    return numbers[2] != update_checksum(checksum, payload)


def read_file(log: Log, data: bytes) -> None:
    for start, stop, end in list_frames(data):
        if is_torn(data, start, stop, log.checksum):
            return
        (_, kind, log.checksum, *_), payload = parse_message(data[start:stop])
        fields, _ = parse_message(payload)
        log.end = end
        if kind == METADATA:
            log.cluster = fields[2]
        elif kind == ENTRY:
            log.last = (fields[2], fields[3])
        elif kind == STATE:
            log.term, log.commit = fields[1], fields[3]
        elif kind == SNAPSHOT:
            log.last = max(log.last, (fields[2], fields[1]))


def commit_all(log: Log, path: Path) -> None:
    state = write_numbers(max(log.term, log.last[0]), 0, max(log.commit, log.last[1]))
    record = write_numbers(STATE, update_checksum(log.checksum, state)) + bytes([3 << 3 | 2, len(state)]) + state
    padding = -len(record) % 8
    header = len(record) | ((0x80 | padding) << 56 if padding else 0)
    with path.open("r+b") as file:
        file.truncate(log.end)
        file.seek(log.end)
        file.write(header.to_bytes(8, "little") + record + bytes(padding))


def main(command: str, directory: str) -> None:
    # The last file may be too new to have an entry.
    paths, log = sorted(Path(directory).glob("*.wal"))[-2:], Log()
    for path in paths:
        read_file(log, path.read_bytes())
    if command == "commit":
        commit_all(log, paths[-1])
    else:
        print(json.dumps({"cluster": log.cluster, "last": log.last, "written": int(paths[-1].stat().st_mtime)} if paths else None))


if __name__ == "__main__":
    main(*sys.argv[1:])
