"""Sparkplug B payloads that pysparkplug has written, by their names. To write sparkplug_payloads.json again:

    pip install pysparkplug==0.6.1 && python3 tests/integration/sparkplug_payloads.py
"""

import datetime
import json
import pathlib

FILE = pathlib.Path(__file__).with_suffix(".json")
TIME_MS = 1798761600000
# By the name of its type.
VALUES = {
    "Int8": -128, "Int16": -5, "Int32": -2**31, "Int64": -2**63, "UInt8": 255, "UInt16": 65535, "UInt32": 2**32 - 1, "UInt64": 2**64 - 1,
    "Float": 21.5, "Double": 0.1, "Boolean": True, "String": 'Küche "1"', "DateTime": TIME_MS, "Text": "", "UUID": "5c1e0f6b",
    "Bytes": "AP8=", "File": "AP8=", "Int8Array": [-23, 123], "Int16Array": [-30000, 30000], "Int32Array": [-1, 315338746],
    "Int64Array": [-2**63, 1], "UInt8Array": [23, 250], "UInt16Array": [30, 52360], "UInt32Array": [52, 3293969225],
    "UInt64Array": [52, 2**64 - 1], "FloatArray": [1.5, -89.25], "DoubleArray": [12.354213, 1022.9123213],
    "BooleanArray": [False, False, True, True, False, True, False, False, True, True, False, True], "StringArray": ["ABC", "", "é"],
    "DateTimeArray": [TIME_MS, TIME_MS]}


def load():
    return {name: bytes.fromhex(text) for name, text in json.loads(FILE.read_text()).items()}


def nested_payload():
    """pysparkplug's own classes lack data sets, templates and properties."""
    from pysparkplug._protobuf import Payload
    payload = Payload(timestamp=TIME_MS, seq=3)
    table = payload.metrics.add(name="table", datatype=16).dataset_value
    table.columns.extend(["step", "label"])
    table.types.extend([2, 12])
    table.rows.add().elements.extend([Payload.DataSet.DataSetValue(int_value=2**32 - 7), Payload.DataSet.DataSetValue(string_value="a")])
    motor = payload.metrics.add(name="motor", datatype=19).template_value
    motor.template_ref = "Motor"
    motor.parameters.add(name="poles", type=3, int_value=4)
    speed = motor.metrics.add(name="speed", datatype=10, double_value=1450, is_historical=True, timestamp=7)
    speed.properties.keys.extend(["engUnit", "Quality"])
    speed.properties.values.extend([Payload.PropertyValue(type=12, string_value="rpm"), Payload.PropertyValue(type=3, int_value=192)])
    return payload.SerializeToString()


def main():
    import pysparkplug as spb
    moment = datetime.datetime.fromtimestamp(TIME_MS / 1000, datetime.UTC)
    typed = {"DateTime": moment, "Bytes": b"\x00\xff", "File": b"\x00\xff", "DateTimeArray": [moment, moment]}

    def metric(name, alias, kind, value):
        return spb.Metric(TIME_MS, name, spb.DataType[kind.upper().replace("ARRAY", "_ARRAY")], value=value, alias=alias)

    def encoded(kind, *metrics):
        return kind(TIME_MS, 0, tuple(metrics)).encode()

    payloads = {
        "all types": encoded(spb.NBirth, *(metric(kind, alias, kind, typed.get(kind, value))
                                           for alias, (kind, value) in enumerate(VALUES.items()))),
        "all types as data": encoded(spb.NData, *(metric(None, alias, kind, typed.get(kind, value))
                                                  for alias, (kind, value) in enumerate(VALUES.items()))),
        "nested": nested_payload(),
        "birth": encoded(spb.DBirth, metric("offset", 0, "Int16", 1), metric("temperature", 1, "Float", 20)),
        "data": encoded(spb.DData, metric(None, 0, "Int16", -5), metric(None, 1, "Float", 85.5)),
        "swapped birth": encoded(spb.DBirth, metric("temperature", 0, "Float", 30), metric("offset", 1, "Int64", 2)),
        "swapped data": encoded(spb.DData, metric(None, 0, "Float", 31.5), metric(None, 1, "Int64", -6), metric(None, 9, "UInt8", 9))}
    FILE.write_text(json.dumps({name: payload.hex() for name, payload in payloads.items()}, indent=0) + "\n")


if __name__ == "__main__":
    main()
