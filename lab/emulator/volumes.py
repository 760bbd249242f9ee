"""Volumes with content. In moto they are records, and are attached to anybody, in any zone, twice.

An attached volume is a loop device in its machine's /dev. The device lives as long as this process or a mount holds it, so a killed lab leaves none."""

import contextlib
import os
import stat
import subprocess
from pathlib import Path

from actions import around
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import EC2Backend

FOLDER = Path(__file__).parent / "volumes"
# By volume: its loop device, open.
_devices = {}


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


def attach_volume(original, backend, volume_id, instance_id, device_path, *args, **kwargs):
    # The first is the root volume, a record only. The machine may be booting while RunInstances attaches it.
    is_root = not backend.get_instance(instance_id).block_device_mapping
    volume, node = backend.get_volume(volume_id), None if is_root else _inside(instance_id, device_path)
    if volume.attachment:
        raise EC2ClientError("VolumeInUse", f"{volume_id} is already attached to an instance")
    if node:
        if volume.zone.name != backend.get_instance(instance_id).placement.zone:
            raise EC2ClientError("InvalidVolume.ZoneMismatch", f"The volume '{volume_id}' is not in the zone of '{instance_id}'")
        device = _run("losetup", "--find", "--show", _sized(volume))
        _devices[volume_id] = open(device, "rb")
        _run("losetup", "--detach", device)
        os.mknod(node, stat.S_IFBLK | 0o660, os.stat(device).st_rdev)
    return original(backend, volume_id, instance_id, device_path, *args, **kwargs)


def detach_volume(original, backend, volume_id, instance_id, device_path):
    attachment = original(backend, volume_id, instance_id, device_path)
    if device := _devices.pop(volume_id, None):
        if node := _inside(instance_id, attachment.device):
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
    for patch in (attach_volume, detach_volume, create_volume, create_snapshot, modify_volume, delete_volume):
        around(EC2Backend, patch)
