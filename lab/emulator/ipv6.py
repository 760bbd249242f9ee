"""Dual-stack VPCs. moto checks no IPv6 range, garbles a subnet's, and gives an instance's interface no address."""

import threading
from collections.abc import Callable
from ipaddress import IPv6Network
from typing import Any

from actions import Fields, around, moto

Method = Callable[..., Any]

# moto lists an instance before its launch has returned. A machine that boots from such a listing would lack its address.
launching = threading.RLock()


def _refuse(code: str, message: str) -> None:
    raise moto("ec2.exceptions").EC2ClientError(code, message)


def _list_blocks(subnet: Any) -> list[Fields]:
    return [one for one in subnet.ipv6_cidr_block_associations.values() if one["ipv6CidrBlockState"]["State"] == "associated"]


def _require_block(subnet: Any) -> None:
    if not _list_blocks(subnet):
        _refuse("InvalidParameterValue", f"Subnet {subnet.id} does not contain any IPv6 CIDR block ranges")


def create_subnet(original: Method, call: Any) -> Any:
    if text := call.params.get("Ipv6CidrBlock"):
        block, vpc = IPv6Network(text), call.ec2_backend.get_vpc(call.params["VpcId"])
        if not any(block.subnet_of(IPv6Network(one["cidr_block"])) for one in vpc.get_cidr_block_association_set(ipv6=True)):
            _refuse("InvalidSubnet.Range", f"The IPv6 CIDR '{block}' is invalid.")
        others = call.ec2_backend.describe_subnets(filters={"vpc-id": [vpc.id]})
        if any(block.overlaps(IPv6Network(one["ipv6CidrBlock"])) for other in others for one in _list_blocks(other)):
            _refuse("InvalidSubnet.Conflict", f"The IPv6 CIDR '{block}' conflicts with another subnet")
    return original(call)


def modify_subnet_attribute(original: Method, backend: Any, subnet: str, name: str, value: object) -> Any:
    if name == "assign_ipv6_address_on_creation" and value:
        _require_block(backend.get_subnet(subnet))
    return original(backend, subnet, name, value)


def create_route(original: Method, backend: Any, table: str, *args: Any, **kwargs: Any) -> Any:
    destination = args[1] if len(args) > 1 else None
    if destination and any(one.destination_ipv6_cidr_block == destination for one in backend.get_route_table(table).routes):
        _refuse("RouteAlreadyExists", f"The route identified by {destination} already exists.")
    return original(backend, table, *args, **kwargs)


def _route_state(route: Any) -> str:
    gateway = route.egress_only_igw
    return "blackhole" if gateway and gateway.id not in gateway.ec2_backend.egress_only_internet_gateways else "active"


def find_gateway(backend: Any, subnet: Any) -> str | None:
    """The kind of gateway that the subnet's route for ::/0 leads to."""
    tables = [table for table in list(backend.route_tables.values()) if table.vpc_id == subnet.vpc_id]
    associated = [table for table in tables if any(one.get("SubnetId") == subnet.id for one in table.associations)]
    for table in associated or [table for table in tables if table.main_association_id]:
        for route in list(table.routes):
            if route.destination_ipv6_cidr_block != "::/0" or _route_state(route) != "active":
                continue
            if route.egress_only_igw:
                return "egress-only"
            if route.gateway:
                return "internet"
    return None


def random_ipv6_cidr(original: Method) -> str:
    """AWS writes no leading zeros."""
    return str(IPv6Network(original()))


def run_instances(original: Method, backend: Any, *args: Any, **kwargs: Any) -> Any:
    first = (kwargs.get("nics") or [{}])[0]
    asked = int(first.get("Ipv6AddressCount", 0))
    if asked:
        _require_block(backend.get_subnet(first["SubnetId"]))
    with launching:
        reservation = original(backend, *args, **kwargs)
        for interface in (nic for instance in reservation.instances for nic in instance.nics.values()):
            if count := asked or int(interface.subnet.assign_ipv6_address_on_creation):
                backend.assign_ipv6_addresses(interface.id, ipv6_count=count)
    return reservation


def create_load_balancer(original: Method, backend: Any, **kwargs: Any) -> Any:
    subnets = kwargs["subnet_ids"] if kwargs.get("ip_address_type") == "dualstack" else []
    if not all(_list_blocks(backend.ec2_backend.get_subnet(subnet)) for subnet in subnets):
        raise moto("elbv2.exceptions").ELBClientError("ValidationError", "You must specify subnets with an IPv6 CIDR block.")
    return original(backend, **kwargs)


def install() -> None:
    moto("ec2.models.subnets").Subnet.ipv6_cidr_block_association_set = property(_list_blocks)
    moto("ec2.models.route_tables").Route.state = property(_route_state)
    around(moto("ec2.models.vpcs"), random_ipv6_cidr)
    around(moto("ec2.responses.subnets").Subnets, create_subnet)
    around(moto("elbv2.models").ELBv2Backend, create_load_balancer)
    for method in (modify_subnet_attribute, create_route, run_instances):
        around(moto("ec2.models").EC2Backend, method)
