"""Network load balancers that carry TCP and check their targets. moto's are records, whose targets are healthy at once.

Only those carry traffic that hide the client's address and check by HTTPS. As on AWS, a new target takes a while, a target that was
taken out still gets connections for a while, and a connection that a target refuses is not tried on another one.

An application load balancer carries TCP to the first target group of its rules. It reads no request, and checks no target."""

import contextlib
import http.client
import random
import socket
import ssl
import threading
import time
from collections.abc import Callable
from socketserver import ThreadingTCPServer

import balancers
from actions import around
from listings import ACCOUNT, regions
from moto.elbv2 import models
from moto.elbv2.exceptions import DuplicateLoadBalancerName, ELBClientError

# Seconds until a new target is checked, and for which one that was taken out still gets new connections. AWS takes minutes for both.
REGISTERING, LATE = 8, 60
# Balancers that listen, by ARN: their address in the VPC, and their server.
_serving = {}
_one = threading.Lock()


class Target:
    def __init__(self):
        self.state, self.row = "initial", 0
        self.since, self.left = time.monotonic(), None

    def takes(self):
        return self.left is None or time.monotonic() < self.left + LATE

    def answered(self, well, group):
        """`row` counts equal answers, bad ones below zero."""
        self.row = max(self.row, 0) + 1 if well else min(self.row, 0) - 1
        if self.row >= int(group.healthy_threshold_count):
            self.state = "healthy"
        elif -self.row >= int(group.unhealthy_threshold_count):
            self.state = "unhealthy"


def _targets(group):
    return group.__dict__.setdefault("checked", {})


def _carries(group):
    return group.attributes.get("preserve_client_ip.enabled") == "false" and (group.health_check_protocol == "HTTPS" or group.name.startswith("api-"))


def _find_first_group(backend: models.ELBv2Backend, listener: models.FakeListener) -> models.FakeTargetGroup | None:
    actions = [action.data for rule in list(listener.rules.values()) for action in rule.actions]
    groups = [group for action in actions for group in action.get("ForwardConfig", {}).get("TargetGroups", [])]
    return backend.target_groups.get(groups[0]["TargetGroupArn"]) if groups else None


def _listening(backend):
    """Each balancer that carries traffic, with its port and its target group."""
    for balancer in list(backend.load_balancers.values()):
        for listener in list(balancer.listeners.values()):
            group = backend.target_groups.get(listener.default_actions[0].data.get("TargetGroupArn"))
            if balancer.type == "application":
                group = _find_first_group(backend, listener)
            if group and (balancer.type == "application" or _carries(group)) and getattr(balancer, "interfaces", None):
                yield balancer, int(listener.port), group


def create_load_balancer(original, backend, name, **kwargs):
    if any(other.name == name for other in backend.load_balancers.values()):
        raise DuplicateLoadBalancerName()
    made = original(backend, name=name, **kwargs)
    if made.type == "network":
        # moto calls each an application load balancer.
        old, made.arn = made.arn, made.arn.replace(":loadbalancer/app/", ":loadbalancer/net/")
        backend.load_balancers[made.arn] = backend.load_balancers.pop(old)
        backend.tagging_service.tags[made.arn] = backend.tagging_service.tags.pop(old, {})
        for interface in made.interfaces:
            interface.description = interface.description.replace("ELB app/", "ELB net/")
    return made


def set_subnets(original: Callable[..., object], backend: models.ELBv2Backend, arn: str, subnets: list[str], mappings: list[object]) -> object:
    """A network load balancer cannot change the subnet of a zone in one call."""
    has = {subnet.availability_zone: subnet.id for subnet in getattr(backend.load_balancers.get(arn), "subnets", [])}
    for subnet in map(backend.ec2_backend.get_subnet, subnets):
        if has.get(subnet.availability_zone, subnet.id) != subnet.id:
            raise ELBClientError("InvalidConfigurationRequest", "You cannot change the subnet of an enabled Availability Zone")
    return original(backend, arn, subnets, mappings)


def register(original, group, targets):
    original(group, targets)
    for one in targets:
        if _targets(group).setdefault(one["Id"], Target()).left is not None:
            _targets(group)[one["Id"]] = Target()


def deregister(original, group, targets):
    original(group, targets)
    for one in targets:
        _targets(group)[one["Id"]].left = time.monotonic()


def health_for(original, group, target, ec2):
    health = original(group, target, ec2)
    if health.status == "healthy" and _carries(group):
        health.status = _targets(group)[target["Id"]].state
    return health


def _connect(server, instance, timeout):
    address = server.group.ec2_backend.get_instance(instance).private_ip
    return socket.create_connection((address, int(server.group.port)), timeout, (server.source, 0))


def _check(server, instance, target):
    group, well = server.group, False
    if not _carries(group):
        target.state = "healthy"
        return
    with contextlib.suppress(Exception), _connect(server, instance, int(group.health_check_timeout_seconds)) as plain:
        well = group.health_check_protocol == "TCP" or _is_ready(plain, instance, group.health_check_path)
    target.answered(well, group)


def _is_ready(plain: socket.socket, instance: str, path: str) -> bool:
    """AWS's check knows no TLS 1.3."""
    context = ssl._create_unverified_context()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with context.wrap_socket(plain) as secure:
        asking = http.client.HTTPConnection(instance)
        asking.sock = secure
        asking.request("GET", path)
        return asking.getresponse().status == 200


def _watch(server):
    while not server.ended.wait(int(server.group.health_check_interval_seconds)):
        for instance, target in list(_targets(server.group).items()):
            if target.takes() and time.monotonic() > target.since + REGISTERING:
                threading.Thread(target=_check, args=(server, instance, target), daemon=True).start()


class Forward(balancers.Forward):
    def handle(self):
        targets = [(instance, one.state) for instance, one in list(_targets(self.server.group).items()) if one.takes()]
        # Without a healthy target AWS tries the unhealthy ones.
        for wanted in ("healthy", "unhealthy"):
            if chosen := [instance for instance, state in targets if state == wanted]:
                with contextlib.suppress(OSError), _connect(self.server, random.choice(chosen), 10) as behind:
                    self.carry({self.request: behind, behind: self.request})
                return


class Server(ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128


def _follow(there):
    for arn in set(_serving) - set(there):
        server = _serving.pop(arn)
        server.ended.set()
        balancers.close(server.source, [server])
    for arn, (balancer, port, group) in there.items():
        if arn not in _serving:
            source = balancer.interfaces[0].private_ip_address
            balancers.take(source)
            server = _serving[arn] = Server((balancers.front(source), port), Forward)
            server.source, server.group, server.ended = source, group, threading.Event()
            for work, args in ((server.serve_forever, ()), (_watch, (server,))):
                threading.Thread(target=work, args=args, daemon=True).start()
        _serving[arn].group = group


def into(world):
    """Has the balancers listen, and tells the lab their addresses, also in the place of their aliases."""
    there = {one[0].arn: one for _, _, backend in regions(models.elbv2_backends, ACCOUNT) for one in _listening(backend)}
    with _one:
        _follow(there)
    for balancer, _, _ in there.values():
        address = balancer.interfaces[0].private_ip_address
        world["balancers"].append({"address": address, "vpc": balancer.vpc_id, "groups": balancer.security_groups})
        for record in (record for zone in world["zones"] for record in zone["records"]):
            if record["Type"] == "A" and record.get("AliasTarget", {}).get("DNSName", "").rstrip(".") == balancer.dns_name:
                record.update(ResourceRecords=[balancers.front(address)], TTL=60)
    return world


def install():
    around(models.ELBv2Backend, create_load_balancer)
    around(models.ELBv2Backend, set_subnets)
    for patch in (register, deregister, health_for):
        around(models.FakeTargetGroup, patch)
