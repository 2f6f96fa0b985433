"""docs/openapi.json is complete enough for a generated client."""

import os
import re
import subprocess

import pytest
from admin_document import DOCUMENT, ROOT
from builtin_users import log_in, start_node
from client_driver import clients_folder
from support.broker import program

pytestmark = pytest.mark.release

OPERATIONS = {f"{method} {path}": operation for path, item in DOCUMENT["paths"].items() for method, operation in item.items()}
SCHEMAS = DOCUMENT["components"]["schemas"]


def gaps(schema, place):
    """Yields the places where a generator would have to guess a type."""
    types = schema.get("type", ())
    if (not schema.keys() & {"type", "$ref", "enum", "const", "oneOf", "anyOf", "allOf"} or ("array" in types and "items" not in schema)
            or ("object" in types and "properties" not in schema and not isinstance(schema.get("additionalProperties"), dict))):
        yield place
    below = [*schema.get("properties", {}).items(), *((key, schema.get(key)) for key in ("items", "additionalProperties")),
             *((key, each) for key in ("oneOf", "anyOf", "allOf") for each in schema.get(key, ()))]
    for name, each in below:
        if isinstance(each, dict):
            yield from gaps(each, f"{place}.{name}")


def test_each_operation_has_its_own_id():
    assert [name for name, each in OPERATIONS.items() if not re.fullmatch("[a-z]+([A-Z][a-z]+)+", each.get("operationId", ""))] == []
    assert len({each["operationId"] for each in OPERATIONS.values()}) == len(OPERATIONS)


def test_each_value_has_a_type():
    schemas = list(SCHEMAS.items())
    for name, operation in OPERATIONS.items():
        parameters = operation.get("parameters", [])
        assert {each["name"] for each in parameters if each["in"] == "path"} == set(re.findall(r"\{(\w+)\}", name)), name
        bodies = filter(None, [operation.get("requestBody"), *operation["responses"].values()])
        schemas += [(name, each["schema"]) for each in (*parameters, *(form for body in bodies for form in body["content"].values()))]
    assert [gap for name, schema in schemas for gap in gaps(schema, name)] == []


def test_a_definition_has_the_fields_of_the_configuration_except_a_targets():
    keys = subprocess.run([program(), "--print-keys"], capture_output=True, text=True, check=True).stdout

    def fields(lists):
        return set(re.findall(rf"^\| `(?:{lists})\[\]\.(\w+)`", keys, re.M))

    expected = fields("connectors|checks|queues|receipts|stamps|formats|streams") - (fields("targets") - {"name", "type"})
    assert set(SCHEMAS["DefinitionFields"].get("properties", ())) == expected


def test_a_generated_client_creates_a_tenant_a_user_and_a_rule(tmp_path):
    tools = clients_folder() / "openapi" / "bin"
    (tmp_path / "generator.yaml").write_text("post_hooks: []\n")
    subprocess.run([tools / "python", "-m", "openapi_python_client", "generate", "--path", ROOT / "docs" / "openapi.json", "--meta", "none",
                    "--config", "generator.yaml", "--output-path", "skeinmq_api", "--fail-on-warning"], cwd=tmp_path, check=True)
    with start_node(tmp_path) as node:
        password = subprocess.check_output([tools / "python", ROOT / "tests/integration/drivers/generated_client.py", node.admin_url()],
                                           env={**os.environ, "PYTHONPATH": str(tmp_path)}, text=True).strip()
        device = log_in(node.devices, "acme:pump", password)
        device.subscribe("alarm")
        device.publish("up", b"90")
        device.take(topic="alarm")
