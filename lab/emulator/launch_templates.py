"""Launch templates. moto takes user data of any size, copies a template's own tags into its data, never shows later tags,
and lists 15 templates or versions without a token for the rest."""

import base64
from typing import Any

from actions import Fields, Refused, moto, page, serve

# Bytes before base64.
USER_DATA_LIMIT = 16384


def check_user_data(encoded: str) -> None:
    try:
        size = len(base64.b64decode(encoded, validate=True))
    except ValueError:
        raise Refused("InvalidUserData.Malformed", "Invalid BASE64 encoding of user data.") from None
    if size > USER_DATA_LIMIT:
        raise Refused("InvalidUserData.Malformed", f"User data is limited to {USER_DATA_LIMIT} bytes")


def find(ec2: Any, asked: Fields) -> Any:
    """The template that `LaunchTemplateId` or `LaunchTemplateName` names."""
    template_id, name = asked.get("LaunchTemplateId"), asked.get("LaunchTemplateName")
    if bool(template_id) == bool(name):
        raise Refused("InvalidParameterCombination", "Specify either the launch template ID or its name, but not both.")
    if found := ec2.launch_templates.get(template_id or ec2.launch_template_name_to_ids.get(name)):
        return found
    code, key = ("Id.NotFound", f"ID {template_id}") if template_id else ("Name.NotFoundException", f"name {name}")
    raise Refused(f"InvalidLaunchTemplate{code}", f"The specified launch template, with template {key}, does not exist.")


def version_of(template: Any, number: str) -> Any:
    if number in ("$Latest", "$Default") or number.isdigit() and 1 <= int(number) <= len(template.versions):
        return template.get_version(number)
    message = f"Could not find the specified version {number} for the launch template with ID {template.id}."
    raise Refused("InvalidLaunchTemplateId.VersionNotFound", message)


def _content(call: Any) -> Fields:
    content = dict(call.params.get("LaunchTemplateData", {}))
    if "UserData" in content:
        check_user_data(content["UserData"])
        content["UserData"] = moto("ec2.utils").parse_user_data(content["UserData"])
    return content


def _names(template: Any) -> Fields:
    creator = f"arn:aws:iam::{template.ec2_backend.account_id}:root"
    return {"LaunchTemplateId": template.id, "LaunchTemplateName": template.name, "CreatedBy": creator}


def _template(template: Any) -> Fields:
    return _names(template) | {
        "CreateTime": template.create_time,
        "DefaultVersionNumber": template.default_version_number,
        "LatestVersionNumber": template.latest_version_number,
        "Tags": [{"Key": tag["key"], "Value": tag["value"]} for tag in template.get_tags()] or None,
    }


def _version(version: Any) -> Fields:
    return _names(version.template) | {
        "CreateTime": version.create_time,
        "DefaultVersion": version.template.is_default(version),
        "LaunchTemplateData": version.data,
        "VersionDescription": version.description,
        "VersionNumber": version.number,
    }


def _page(call: Any, name: str, rows: list[Fields]) -> Fields:
    size = call.params.get("MaxResults", 200)
    if not 1 <= size <= 200:
        raise Refused("InvalidParameterValue", "MaxResults must be between 1 and 200.")
    return page(name, rows, call.params.get("NextToken"), size)


def _description(call: Any) -> Any:
    description = call.params.get("VersionDescription")
    if len(description or "") > 255:
        raise Refused("InvalidParameterValue", "The version description must have at most 255 characters.")
    return description


def create_launch_template(call: Any) -> Fields:
    name, tags = call.params["LaunchTemplateName"], call._parse_tag_specification("launch-template")
    return {"LaunchTemplate": _template(call.ec2_backend.create_launch_template(name, _description(call), _content(call), tags))}


def create_launch_template_version(call: Any) -> Fields:
    template, source = find(call.ec2_backend, call.params), call.params.get("SourceVersion")
    inherited = version_of(template, source).data if source else {}
    return {"LaunchTemplateVersion": _version(template.create_version(inherited | _content(call), _description(call)))}


def delete_launch_template(call: Any) -> Fields:
    template = find(call.ec2_backend, call.params)
    shown = _template(template)
    call.ec2_backend.delete_launch_template(None, template.id)
    call.ec2_backend.tags.pop(template.id, None)
    return {"LaunchTemplate": shown}


def describe_launch_templates(call: Any) -> Fields:
    ec2, keys = call.ec2_backend, ("LaunchTemplateId", "LaunchTemplateName")
    named = [find(ec2, {key: value}) for key in keys for value in call.params.get(f"{key}s", [])]
    found = moto("ec2.utils").generic_filter(call._filters_from_querystring(), named or list(ec2.launch_templates.values()))
    return _page(call, "LaunchTemplates", [_template(template) for template in found])


def describe_launch_template_versions(call: Any) -> Fields:
    asked, ec2 = call.params, call.ec2_backend
    numbers = asked.get("Versions", [])
    of_all = numbers and set(numbers) <= {"$Latest", "$Default"} and not asked.keys() & {"LaunchTemplateId", "LaunchTemplateName"}
    templates = list(ec2.launch_templates.values()) if of_all else [find(ec2, asked)]
    named = [version_of(template, number) for template in templates for number in numbers]
    versions = named if numbers else templates[0].versions[::-1]
    first, last = int(asked.get("MinVersion", 1)), int(asked.get("MaxVersion", 10000))
    return _page(call, "LaunchTemplateVersions", [_version(one) for one in versions if first <= one.number <= last])


def install() -> None:
    changes = (create_launch_template, create_launch_template_version, delete_launch_template)
    for action in (*changes, describe_launch_templates, describe_launch_template_versions):
        serve(moto("ec2.responses.launch_templates").LaunchTemplates, action.__name__, action)
