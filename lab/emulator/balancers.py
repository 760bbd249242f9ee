"""Load balancers that hold subnets and groups by interfaces, which outlive them. Classic ones carry TCP; moto's are records.

The operator reaches one at an address of the hub's loopback. It reaches its targets from its interface, through their security groups."""

import contextlib
import ipaddress
import random
import select
import socket
import subprocess
import threading
from socketserver import BaseRequestHandler, ThreadingTCPServer

from actions import around
from listings import ACCOUNT, regions
from moto.ec2.models import ec2_backends
from moto.elb.models import ELBBackend, elb_backends
from moto.elbv2.models import ELBv2Backend

# Seconds by which interfaces outlive their balancer.
LINGER = 8
# Classic balancers that listen, by name: their address in the VPC, and their servers.
_serving = {}
_one = threading.Lock()


def create_load_balancer(original, backend, *args, **kwargs):
    made = original(backend, *args, **kwargs)
    made.ec2 = ec2_backends[backend.account_id][backend.region_name]
    description = "ELB " + getattr(made, "arn", made.name).split(":loadbalancer/")[-1]
    subnets = [made.ec2.get_subnet(getattr(subnet, "id", subnet)) for subnet in made.subnets]
    made.interfaces = [
        made.ec2.create_network_interface(subnet, None, group_ids=made.security_groups, description=description) for subnet in subnets
    ]
    if isinstance(backend, ELBBackend):
        # AWS gives each a health check, and the cloud controller crashes without one.
        backend.configure_health_check(made.name, 5, 10, 2, 30, f"TCP:{made.listeners[0].instance_port}")
    return made


def delete_load_balancer(original, backend, key):
    gone = backend.load_balancers.get(key)
    for interface in gone.interfaces if gone else []:
        threading.Timer(LINGER, gone.ec2.enis.pop, [interface.id, None]).start()
    return original(backend, key)


class Forward(BaseRequestHandler):
    """To the first target that takes the connection, which stands for health checks."""

    def handle(self):
        balancer, port = self.server.to
        targets = [found for found in map(balancer.ec2.get_instance, balancer.instance_ids) if found.state == "running"]
        for target in random.sample(targets, len(targets)):
            with contextlib.suppress(OSError):
                source = (balancer.interfaces[0].private_ip_address, 0)
                with socket.create_connection((target.private_ip, port), 1, source) as behind:
                    return self.carry({self.request: behind, behind: self.request})

    def carry(self, other):
        while ready := select.select(other, [], [], 60)[0]:
            if not (data := ready[0].recv(65536)):
                return
            other[ready[0]].sendall(data)


def front(address):
    return str(ipaddress.ip_address(127 << 24 | int(ipaddress.ip_address(address)) & 0xFFFFFF))


def take(address):
    subprocess.run(["ip", "addr", "replace", f"{address}/32", "dev", "lo"], check=True)


def close(address, servers):
    subprocess.run(["ip", "addr", "del", f"{address}/32", "dev", "lo"], check=True)
    for server in servers:
        server.shutdown()
        server.server_close()


def _follow(balancers):
    for name in set(_serving) - set(balancers):
        close(*_serving.pop(name))
    for name in set(balancers) - set(_serving):
        address, servers = _serving.setdefault(name, (balancers[name].interfaces[0].private_ip_address, []))
        take(address)
        for listener in balancers[name].listeners:
            servers.append(ThreadingTCPServer((front(address), int(listener.load_balancer_port)), Forward))
            servers[-1].to = (balancers[name], int(listener.instance_port))
            threading.Thread(target=servers[-1].serve_forever, daemon=True).start()


def into(world):
    """Has the classic balancers listen, and adds their names and addresses to what the lab is told."""
    every = [one for _, _, backend in regions(elb_backends, ACCOUNT) for one in list(backend.load_balancers.values())]
    there = [(one, one.interfaces[0].private_ip_address) for one in every if getattr(one, "interfaces", None)]
    with _one:
        _follow({one.name: one for one, _ in there})
    world["balancers"] = [{"address": address, "vpc": one.vpc_id, "groups": one.security_groups} for one, address in there]
    if records := [{"Name": f"{one.dns_name}.", "Type": "A", "ResourceRecords": [front(address)]} for one, address in there]:
        world["zones"].append({"id": "balancers", "name": "elb.amazonaws.com.", "private": False, "records": records})
    return world


def install():
    for kind in (ELBBackend, ELBv2Backend):
        around(kind, create_load_balancer)
        around(kind, delete_load_balancer)
