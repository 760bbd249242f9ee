"""Adds actions to moto's services. moto still parses the request, enforces IAM and writes the answer from botocore's model."""

from collections.abc import Callable, Sequence
from importlib import import_module
from typing import Any
from xml.sax.saxutils import escape

# A structure of AWS's API, with the member names of its model.
Fields = dict[str, Any]
# Takes moto's object for the call, which has `params`, `current_account` and `region`.
Action = Callable[[Any], Fields | None]


class Refused(Exception):
    """An error as AWS words it."""

    def __init__(self, code: str, message: str, status: int = 400) -> None:
        super().__init__(message)
        self.code, self.message, self.status = code, message, status


def invalid(message: str) -> Refused:
    return Refused("ValidationError", message)


def moto(module: str) -> Any:
    """Imports late, so that the rules can be tested and type-checked without moto."""
    return import_module(f"moto.{module}")


def around(kind: type, patch: Callable[..., Any]) -> None:
    """Puts a function in the place of the method of its name, which it is given first."""
    original = getattr(kind, patch.__name__)
    setattr(kind, patch.__name__, lambda *args, **kwargs: patch(original, *args, **kwargs))


def page(name: str, rows: Sequence[Fields], token: str | None, size: int) -> Fields:
    if token and not token.isdigit():
        raise Refused("InvalidNextToken", f"The token '{token}' is invalid.")
    start = int(token or 0)
    return {name: rows[start : start + size], "NextToken": str(start + size) if start + size < len(rows) else None}


def serve(service: type, name: str, action: Action) -> None:
    """`service` is moto's class of responses, and `name` the action in snake case."""

    def method(call: Any) -> Any:
        try:
            return moto("core.responses").ActionResult(action(call) or {})
        except Refused as refused:
            if call.service_name == "ec2":
                raise moto("ec2.exceptions").EC2ClientError(refused.code, refused.message) from None
            error = f"<Type>Sender</Type><Code>{refused.code}</Code><Message>{escape(refused.message)}</Message>"
            return f"<ErrorResponse><Error>{error}</Error><RequestId>lab</RequestId></ErrorResponse>", {"status": refused.status}

    setattr(service, name, method)
