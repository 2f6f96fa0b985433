"""The fields and enum values of a JSON Schema, as the OpenAPI document and the chart have them."""

import functools
import json


def walk(document, schema, path=""):
    """(path, None) for each field, (path, value) for each value of an enum. A path is as `clients[].state`; `*` is any key of a map."""
    if not isinstance(schema, dict):
        return
    if "$ref" in schema:
        yield from walk(document, functools.reduce(dict.__getitem__, schema["$ref"].split("/")[1:], document), path)
    for value in (*schema.get("enum", ()), *([schema["const"]] if "const" in schema else ())):
        yield path, json.dumps(value).strip('"')
    for alternative in (each for combination in ("allOf", "anyOf", "oneOf") for each in schema.get(combination, ())):
        yield from walk(document, alternative, path)
    below = f"{path}." if path else ""
    for name, field in schema.get("properties", {}).items():
        yield below + name, None
        yield from walk(document, field, below + name)
    yield from walk(document, schema.get("additionalProperties"), f"{below}*")
    yield from walk(document, schema.get("items"), f"{path}[]")
