"""What is kept of an answer, and when a later answer counts as the same."""

import json
import re

from support.versions import NEWEST

# What differs between two runs, inside any text.
PLACEHOLDERS = [(re.compile(pattern), placeholder) for pattern, placeholder in (
    (r"(?!2099)\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", "<time>"),
    (r"(?<=127\.0\.0\.1:)\d+", "<port>"),
    (r"^(skmq_\w+_)[0-9a-f]{32,}$", r"\1<secret>"),
    (r"^(\$6|\$argon2id)\$\S+$", r"\1$<hash>"),
    (r"\b([0-9a-f]{32}|[0-9a-f]{16})\b", "<id>"),
    (r"(?<=/)\d{13}$", "<milliseconds>"),
    (r"(?<=revision )\d+", "<number>"),
)]
# Of these fields only the kind is kept: integer, fraction, text or null.
UNSTEADY = {"bytes", "bytes_in_total", "bytes_out_total", "count_id", "disk_free_bytes", "disk_size_bytes", "expiry_seconds", "last",
            "memory_bytes", "milliseconds", "next", "oldest_seconds", "packet_id", "password", "revision", "routes", "seconds_left",
            "sequence", "sockets", "uptime_seconds", "version"}
# These have no number yet in a young node, or a whole one by chance.
MEASURED = {"p50", "p99", "cpu_seconds_total"}
# Whether an answer has these depends on how many syncs the last minute has had, and on their speed.
OF_THE_DISK = {"members[].sync_micros", "members[].slow_disk"}
# Lists that are sorted by the clocks of several threads.
UNORDERED = {"events", "problems", "traces"}
# Texts that name all parameters or fields of an operation, all methods of a path, or all kinds of problems, definitions or actions.
ENUMERATION = re.compile(r"there is no parameter '\w*'|(users\[\d+\]: )?unknown field '\w*'|kind: one of |\S+ unknown kind '\w*'|"
                         r"rule \d+: \w+: allowed: publish, |only [A-Z, ]+ is possible$|[A-Z]+(, [A-Z]+)*$")
# Queues and connectors keep QoS 0 by default. These are the client ids of their sessions; their own objects have none.
KEEPS_QOS0 = re.compile(r"|\$queue/.+|\$connector/[^/]+")
# The scene's worker lags only if a waiting job has come within 100 ms of its last acknowledgement. Otherwise the queue has all of them.
SAME_AS = {"connected; one member of the group is picked; the group keeps the job on disk for this transient member":
           "the member lags: members with room come first, and take the jobs that wait for it"}
# In the recorded release, the scene's allow_without_rules covered built-in users.
OPEN_WITHOUT_ROLE = "this configuration lets a user without a role or a rule use any topic; give the user a role, or set access rules"
# A new installation has the newest cluster version, which was this one in the recorded release.
RECORDED_VERSION = 5
NEW_IN_FORMAT = "quotas_from_disk 1\n"
# The recorded release refused a tenant's token all but single users. test_tenant_view.py judges what it may ask now.
TENANT_REFUSAL = "may only manage single users of its tenant"
OPENED_TO_TENANTS = {"POST /api/v1/user-changes", "POST /api/v1/user-import", *(f"GET /api/v1/{path}" for path in (
    "clients", "clients/{client_id}", "clients/{client_id}/queue", "subscriptions", "problems", "events", "pending", "retained", "tenants",
    "tenants/{name}", "streams", "streams/{name}/messages", "streams/{name}/series", "outcomes"))}


def kind_of(value):
    return {int: "<integer>", float: "<fraction>", str: "<text>"}.get(type(value), value)


def distinct(rows):
    return [json.loads(row) for row in sorted({json.dumps(row) for row in rows})]


def masked_field(name, value, folder, numbers):
    """`numbers`: whether they are the same in every run."""
    if isinstance(value, dict):
        internal = str(value.get("client_id")).startswith("$")  # the traffic of a connector's session depends on its packet ids
        return {key: masked_field(key, each, folder, numbers and not (internal and key in ("bytes_in", "bytes_out")))
                for key, each in value.items()}
    if isinstance(value, list):
        if name == "history" and value:
            return [masked_field("", {**value[-1], "lost_by_reason": {}}, folder, False)]
        rows = [masked_field("", each, folder, numbers) for each in value]
        if name == "problems":  # a client with an unacknowledged message stalls after some seconds
            return [row for row in rows if row.get("kind") != "stalled"]
        if name == "events":  # the sessions of connectors begin in any order
            return distinct({**row, "client_id": "$"} if str(row["client_id"]).startswith("$") else row for row in rows)
        return rows
    if name in MEASURED and not isinstance(value, (str, bool)):
        return "<number or null>"
    if name in UNSTEADY or (not isinstance(value, str) and (name in ("id", "time") or not numbers)):
        return kind_of(value)
    if isinstance(value, str):
        value = value.replace(folder, "<folder>")
        for pattern, placeholder in PLACEHOLDERS:
            value = pattern.sub(placeholder, value)
    return value


def reduced(path, body, numbers):
    """A successful answer without what the build, the machine or chance decides. Lists that may grow become objects."""
    match path.removeprefix("/api/v1"):
        case "/metrics":
            return "<metrics>" if "# TYPE skeinmq_" in body else body
        case "/openapi.json":
            return {f"{method.upper()} {key}": each["operationId"] for key, item in body["paths"].items() for method, each in item.items()}
        case "/whoami":
            return {**body, "allowed": dict.fromkeys(body["allowed"], True)}
        case "/config":
            rows = [{**row, "value": kind_of(row["value"])} if row["source"] == "default" else row for row in body["values"]]
            return {**body, "values": {row["key"]: row for row in rows}}
        case "/backup":
            return {**body, "nodes": [{**row, "files": {name: size for name, size in row["files"].items() if not name.startswith("db/")}}
                                      for row in body["nodes"]]}
        case "/partitions" | "/copies" if not numbers:
            rows = json.loads(re.sub(r'"[abc]"', '"<node>"', json.dumps(body["partitions"])))
            return {**body, "partitions": distinct(masked_field("", rows, "<folder>", False))}
    return body


def masked(path, answer, folder, numbers=True):
    """`answer` has status, headers and body."""
    headers, body = answer["headers"], answer["body"]
    if re.fullmatch(r'"\d+"', tag := headers.get("ETag", "")):
        headers = {**headers, "ETag": "<revision>" if isinstance(body, dict) and tag == f'"{body.get("revision")}"' else "<integer>"}
    if answer["status"] == 200 and body:
        body = reduced(path, body, numbers)
    return {"status": answer["status"], "headers": headers, "body": masked_field("", body, str(folder), numbers)}


def fields_of(value, path=""):
    """The paths of all fields, as in tests/compat/names: `clients[].node`."""
    if isinstance(value, dict):
        for name, each in value.items():
            yield (below := f"{path}.{name}".lstrip("."))
            yield from fields_of(each, below)
    elif isinstance(value, list):
        for each in value:
            yield from fields_of(each, f"{path}[]")


def shown(value):
    return json.dumps(value, ensure_ascii=False)[:300]


def lists_more(old, new):
    return ENUMERATION.match(old) and ENUMERATION.match(new) and set(re.findall(r"\w+", old)) < set(re.findall(r"\w+", new))


def without_open_users(old):
    """The answer without what says that a user without a role may use any topic."""
    if old.get("open_without_role"):
        return {**old, "open_without_role": False}
    about_roles = [each for each in old.get("warnings") or [] if OPEN_WITHOUT_ROLE in each]
    if not about_roles:
        return old
    others = [each for each in old["warnings"] if each not in about_roles]
    if "notes" in old:  # of an import
        return {**old, "warnings": others, "notes": [about_roles[0].partition(OPEN_WITHOUT_ROLE)[0] + "see --role", *old["notes"]]}
    return {**old, "warnings": others} if others else {name: value for name, value in old.items() if name != "warnings"}


def expected_now(old, path):
    if isinstance(old, dict):
        if KEEPS_QOS0.fullmatch(str(old.get("client_id", ""))):
            old = old | {name: True for name in ("queue_qos0", "upgrade_qos0") if old.get(name) is False}
        if old.get("name") == "tenant" and "allowed" in old:
            old = old | {"allowed": old["allowed"] | dict.fromkeys(OPENED_TO_TENANTS, True)}
        return without_open_users(old)
    if isinstance(old, str) and TENANT_REFUSAL in old:
        return old.replace(TENANT_REFUSAL, "may only manage its tenant's users, and read its tenant's data")
    if isinstance(old, str) and " holds 1 messages" in old:
        return old.replace("1 messages or dead letters", "1 message or dead letter").replace("1 messages", "1 message")
    if isinstance(old, str):  # a backup's file FORMAT, or its end
        return re.sub(rf"ersion {RECORDED_VERSION}(\npartitions \d+\n)", rf"ersion {NEWEST}\1{NEW_IN_FORMAT}", old)
    if path == "nodes[].files.FORMAT":
        return old + len(NEW_IN_FORMAT)
    if path == "checks[].trial.warnings":  # length() has become right for JSON
        return [each for each in old if "length() counts" not in each]
    if path in ("cluster_version", "newest_cluster_version") and old == RECORDED_VERSION:
        return NEWEST
    return old


def differences(old, new, known, path=""):
    """A field of `new` that `old` lacks is an addition, unless it is `known`: then the release left it out on purpose."""
    old = expected_now(old, path)
    if path == "receivers[].why" and (new, old) in SAME_AS.items():
        return
    if path == "events[].reason" and old is None and new in ("new session: clean start", "new session: none was stored"):
        return
    if path in ("room.users", "room.roles"):  # they grow with the machine's memory
        old, new = kind_of(old), kind_of(new)
    if isinstance(old, dict) and isinstance(new, dict):
        for name in {**old, **new}:
            below = f"{path}.{name}".lstrip(".")
            if below in OF_THE_DISK:
                continue
            if name not in new:
                yield f"{below}: was {shown(old[name])}, is absent"
            elif name in old:
                yield from differences(old[name], new[name], known, below)
            elif below in known:
                yield f"{below}: was absent, is {shown(new[name])}"
    elif isinstance(old, list) and isinstance(new, list) and path.rpartition(".")[2] in UNORDERED:
        yield from differences_in_any_order(old, new, known, f"{path}[]")
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for pair in zip(old, new):
            yield from differences(*pair, known, f"{path}[]")
    elif isinstance(old, list) and isinstance(new, list):
        yield f"{path}: had {len(old)} items, has {len(new)}: was {shown(old)}, is {shown(new)}"
    elif (type(old), old) != (type(new), new) and not (isinstance(old, str) and isinstance(new, str) and lists_more(old, new)):
        yield f"{path}: was {shown(old)}, is {shown(new)}"


def differences_in_any_order(old, new, known, path):
    lost, left = [], list(new)
    for row in old:
        same = next((each for each in left if each == row or not any(differences(row, each, known, path))), None)
        if same is None:
            lost.append(row)
        else:
            left.remove(same)
    for pair in zip(lost, left):
        yield from differences(*pair, known, path)
    yield from (f"{path}: lacks {shown(row)}" for row in lost[len(left):])
    yield from (f"{path}: also has {shown(row)}" for row in left[len(lost):])


def differences_of_answers(old, new, known):
    if old["status"] != new["status"]:
        return [f"was {old['status']} {shown(old['body'])}, is {new['status']} {shown(new['body'])}"]
    found = [*differences(old["headers"], new["headers"], set(new["headers"])), *differences(old["body"], new["body"], known)]
    return list(dict.fromkeys(found))
