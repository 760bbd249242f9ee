"""Volumes with content. In moto they are records, and are attached to anybody, in any zone, twice.

An attached volume is a loop device in its machine's /dev. The device lives as long as this process or a mount holds it, so a killed lab leaves none."""

import contextlib
import os
import stat
import subprocess
import threading
import time
from pathlib import Path

from actions import around
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import EC2Backend

FOLDER = Path(__file__).parent / "volumes"
# By volume: its loop device, open.
_devices = {}
# By volume: its instance, and its path there.
_places: dict[str, tuple[str, str]] = {}
_attaching = threading.Lock()


def _run(*words):
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()


def _inside(instance, path):
    """A device of a machine that runs."""
    for line in (Path("/proc", name, "cmdline") for name in os.listdir("/proc") if name.isdigit()):
        with contextlib.suppress(OSError, IndexError):
            if f"\0-M\0{instance}\0".encode() in line.read_bytes():
                first = (line.parent / "task" / line.parent.name / "children").read_text().split()[0]
                return Path("/proc", first, "root", "dev", Path(path).name)
    return None


def _copy(source, target):
    if source and (FOLDER / source).exists():
        _run("cp", "--sparse=always", FOLDER / source, FOLDER / target)


def _sized(volume):
    (FOLDER / volume.id).touch()
    os.truncate(FOLDER / volume.id, int(volume.size) << 30)
    return FOLDER / volume.id


def _show_devices() -> None:
    """A machine has a new /dev at each boot, and may not run yet when RunInstances attaches a volume."""
    with _attaching:
        for volume_id, place in _places.items():
            # Until its first process is systemd, its root may still be that of the lab's own machine.
            with contextlib.suppress(OSError):
                if (node := _inside(*place)) and (node.parents[2] / "comm").read_text() == "systemd\n":
                    os.mknod(node, stat.S_IFBLK | 0o660, os.fstat(_devices[volume_id].fileno()).st_rdev)


def _follow_boots() -> None:
    while True:
        time.sleep(2)
        _show_devices()


def attach_volume(original, backend, volume_id, instance_id, device_path, *args, **kwargs):
    # The first is the root volume, a record only.
    is_root = not backend.get_instance(instance_id).block_device_mapping
    volume = backend.get_volume(volume_id)
    if volume.attachment:
        raise EC2ClientError("VolumeInUse", f"{volume_id} is already attached to an instance")
    if not is_root:
        if volume.zone.name != backend.get_instance(instance_id).placement.zone:
            raise EC2ClientError("InvalidVolume.ZoneMismatch", f"The volume '{volume_id}' is not in the zone of '{instance_id}'")
        # Without root there are no machines either.
        if os.access("/dev/loop-control", os.W_OK):
            device = _run("losetup", "--find", "--show", _sized(volume))
            with _attaching:
                _devices[volume_id], _places[volume_id] = open(device, "rb"), (instance_id, device_path)
            _run("losetup", "--detach", device)
            _show_devices()
    attachment = original(backend, volume_id, instance_id, device_path, *args, **kwargs)
    # DescribeVolumes tells this too; moto keeps it only with the instance.
    attachment.delete_on_termination = backend.get_instance(instance_id).block_device_mapping[device_path].delete_on_termination
    return attachment


def detach_volume(original, backend, volume_id, instance_id, device_path):
    attachment = original(backend, volume_id, instance_id, device_path)
    with _attaching:
        if device := _devices.pop(volume_id, None):
            if node := _inside(*_places.pop(volume_id)):
                node.unlink(missing_ok=True)
            device.close()
    return attachment


def create_volume(original, *args, **kwargs):
    volume = original(*args, **kwargs)
    _copy(volume.snapshot_id, volume.id)
    return volume


def create_snapshot(original, *args, **kwargs):
    snapshot = original(*args, **kwargs)
    _copy(snapshot.volume.id, snapshot.id)
    return snapshot


def modify_volume(original, backend, volume_id, *args, **kwargs):
    answer = original(backend, volume_id, *args, **kwargs)
    if volume_id in _devices:
        _sized(backend.get_volume(volume_id))
        _run("losetup", "--set-capacity", _devices[volume_id].name)
    return answer


def delete_volume(original, backend, volume_id):
    answer = original(backend, volume_id)
    (FOLDER / volume_id).unlink(missing_ok=True)
    return answer


def install():
    FOLDER.mkdir(exist_ok=True)
    threading.Thread(target=_follow_boots, daemon=True).start()
    for patch in (attach_volume, detach_volume, create_volume, create_snapshot, modify_volume, delete_volume):
        around(EC2Backend, patch)
