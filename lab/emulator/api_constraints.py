"""The constraints of AWS's API models. moto ignores them, and botocore's validator checks neither maxima nor patterns."""

from collections.abc import Iterator
from importlib import import_module
from typing import Any

# EC2 has more instance types than any model, and an error of its own for an unknown one.
OPEN_ENUMS = {"InstanceType"}


def violations(shape: Any, value: Any, path: str) -> Iterator[str]:
    if shape is None or value is None:
        return
    match shape.type_name:
        case "structure":
            yield from (f"{path}.{name} is required" for name in shape.required_members if value.get(name) is None)
            for name, member in value.items():
                yield from violations(shape.members.get(name), member, f"{path}.{name}")
        case "list":
            yield from _check_range(shape, len(value), f"the length of {path}")
            for index, member in enumerate(value, 1):
                yield from violations(shape.member, member, f"{path}.{index}")
        case "map":
            for key, member in value.items():
                yield from violations(shape.key, key, path)
                yield from violations(shape.value, member, f"{path}.{key}")
        case "string":
            yield from _check_text(shape, value, path)
        case "integer" | "long" | "float" | "double":
            yield from _check_range(shape, value, path)


def _check_range(shape: Any, number: float, what: str) -> Iterator[str]:
    if number < shape.metadata.get("min", number):
        yield f"{what} must be at least {shape.metadata['min']}"
    if number > shape.metadata.get("max", number):
        yield f"{what} must be at most {shape.metadata['max']}"


def _check_text(shape: Any, text: str, path: str) -> Iterator[str]:
    yield from _check_range(shape, len(text), f"the length of {path}")
    if shape.enum and shape.name not in OPEN_ENUMS and text not in shape.enum:
        yield f"{path} must be one of {', '.join(shape.enum)}"
    # The patterns are Java's: they have \p{L}, which `re` lacks, and surrogate pairs.
    pattern = shape.metadata.get("pattern", "").replace(r"\uD800\uDC00-\uDBFF\uDFFF", r"\U00010000-\U0010FFFF")
    if pattern and not import_module("regex").fullmatch(pattern, text):
        yield f"{path} must match {pattern}"
