"""The requests that are recorded. A change here needs new recordings (README.md)."""

import json

from answer_caller import varied_objects
from answer_scene import PASSWORD, PROPERTIES, RULE
from builtin_users import OWN_TOPICS
from definitions import each_kind

ODD_CLIENT = "old%2F%C3%B6%20%23%2B"
HASH = "$2b$04$abcdefghijklmnopqrstuuPp7tS7bYq7mVw0vCkq1bOe8m9yGxk0a"
MESSAGE = {"payload": "x", "payload_base64": "AP8=", "qos": 2, "retain": False, "content_type": "text/plain", "response_topic": "r",
           "correlation_data_base64": "AP8=", "payload_is_utf8": True, "expiry_seconds": 60, "user_properties": [["k", "v"]]}
PUBLISHER = {"client_id": "c", "user_name": "u"}
USER = {"client_id": "c-<n>", "roles": ["sensor"], "rules": OWN_TOPICS, "superuser": True, "disabled": True, "note": "n",
        "password_hashes": [HASH]}
QUOTAS = {"max_connections": 1, "max_sessions": 2, "publish_rate": 3, "publish_bytes": 4000, "max_queued_bytes": 5000,
          "max_retained_bytes": 6000, "max_users": 7, "disabled": True, "note": "n"}
LISTS = ("clients", "subscriptions", "events", "problems?search=ann", "retained?filter=%23", "bans", "users", "roles", "tenants",
         "user-rotations", "user-export", "queues", "connectors", "definitions", "traces", "routes")
CLUSTER = ("/livez", "/readyz", "/startupz", "cluster", "partitions", "copies", "overview", "log-level")


def get(ask, *paths, **options):
    ask.each(*(f"GET {path}" for path in paths), **options)


def second_page(ask, path):
    ask(f"GET {path}&cursor=<cursor>", cursor=ask(f"GET {path}")["next"])


def read_the_empty_nodes(ask):
    get(ask, *CLUSTER, *LISTS, "problems")


def read_the_node(ask):
    get(ask, *CLUSTER, "/metrics", "openapi.json", "config", "config?node=b", "config?node=x", "overview?history=false")
    ask.scene.until("history", lambda answer: all(node["history"] for node in answer["nodes"]))
    ask.scene.until("overview?history=true", lambda answer: all(node["history"] for node in answer["nodes"]))
    get(ask, "history", "overview?history=true", "routes?prefix=site", "routes?node=b", "routes?node=x", "routes?limit=1")
    for token in ("admin", "read", "operate", "users", "tenant"):
        ask("GET whoami", token=token)
    ask.each("GET nothing", "GET clients/", "GET /api/v2/clients", "POST clients", "PUT bans", "HEAD clients", "OPTIONS users/ann",
             "POST /livez", "PATCH queues/jobs/dead")


def read_clients(ask):
    for node in ask.scene.nodes:
        get(ask, *LISTS, node=node)
        get(ask, *(f"clients/{name}{rest}" for rest in ("", "/queue") for name in (
            "sensor", "sleeper", "narrow", "visitor", "intruder", "nobody", "ann-1", "acme:pump", "worker", ODD_CLIENT, "%00.",
            "$queue%2Fjobs", "$connector%2Fheld")), node=node)
    get(ask, *(f"clients?{query}" for query in (
        "prefix=s", "prefix=none", "prefix=$", "prefix=acme:", "username=ann", "listener=devices", "connected=true", "connected=false",
        "node=a", "node=b", "node=x", "order=client_id", "order=queued&limit=2", "order=queued&cursor=YQ", "order=traffic&prefix=sensor",
        "order=messages_in&prefix=source", "order=messages_out&prefix=sensor", "search=ENS", "address=127.0.0.1", "address=192.0.2.1")))
    second_page(ask, "clients?limit=3")
    ask("GET clients/sleeper/queue?after=<id>", id=ask("GET clients/sleeper/queue?limit=1")["messages"][0]["id"])
    get(ask, "subscriptions?filter=mail/%23", "subscriptions?client_id=sensor", "subscriptions?tenant=acme", "subscriptions?filter=none")
    second_page(ask, "subscriptions?limit=2")
    get(ask, "events?kind=client.refused", "events?client_id=visitor", "events?username=ann", "events?tenant=acme", "events?client_id=x")
    ask("GET events?after=<last>", last=ask("GET events?client_id=source&limit=1")["last"])
    get(ask, "problems?tenant=acme", *(f"problems?kind={kind}" for kind in ("dropped", "login_refused", "dead_letter", "job_failed")))


def read_messages(ask):
    get(ask, "retained?filter=state/1", "retained?filter=none", "retained?filter=a/%23/b", "retained?filter=$share/g/a")
    second_page(ask, "retained?filter=state/%2B&limit=2")
    get(ask, *(f"explain?topic={query}" for query in (
        "none", "site/1/set", "site/1/set&client_id=sensor&qos=2", "site/shared&qos=1", "mail/1&qos=0", "mail/1&qos=1&limit=1",
        "mail/1&retain=true&payload_bytes=16777216", "jobs/1&qos=1", "orders/1", "in/1&payload=%7B%7D", "plant/checked&payload=long",
        "plant/stamped", "plant/command", "forbidden&username=ann&client_id=ann-1", "devices/ann/1&username=ann", "a&username=bob",
        "devices/ann/%23&username=ann&subscribe=true", "forbidden&client_id=ann-1&subscribe=true", "commands/1&username=acme:dev",
        "tenants/acme/commands/1", "a&client_id=banned", "$SYS/x", "a/%2B")))
    for node in ask.scene.nodes:
        for name in ("jobs", "idle", "none"):
            get(ask, *(f"queues/{name}{rest}" for rest in ("", "/waiting", "/running", "/dead")), node=node)
        for name in ("hook", "held", "rule", "none"):
            get(ask, *(f"connectors/{name}{rest}" for rest in ("", "/dead", "/queue")), node=node)
    get(ask, "queues/jobs/waiting?limit=1", "queues/jobs/running?limit=1", "queues/jobs/dead?limit=1", "queues/$queue%2Fjobs",
        "connectors/rule/dead?limit=1", "connectors/held/queue?limit=1", "connectors/hot-plant")


def read_users(ask):
    get(ask, "users/ann", "users/bob", "users/acme:dev", "users/none", "users?prefix=a", "users?role=sensor", "users?role=none",
        "users?client_id_prefix=ann", "users?tenant=acme", "roles/sensor", "roles/unused", "roles/none", "roles?prefix=s", "tenants/acme",
        "tenants/zeta", "tenants/none", "tenants?prefix=z", "tenants/acme/tokens", "tenants/none/tokens", "user-rotations?role=sensor")
    for path in ("users", "roles", "tenants"):
        second_page(ask, f"{path}?limit=1")
    for token in ("tenant", "users", "read"):
        get(ask, *LISTS, "users/dev", "users/ann", "roles/sensor", "tenants/acme", "clients/pump", "clients/acme:pump", token=token)


def watch_messages(ask):
    last_node = ask.scene.names[-1]
    traces = [ask("POST traces", body)["id"] for body in ({"client_id": "source", "seconds": 600}, {"topic": "seen/#", "seconds": 600})]
    topics, messages = (ask(f"GET {path}?filter=seen/%23", once=True)["last"] for path in ("topics", "messages"))
    ask.scene.source.publish("seen/1", b"z" * 2000, qos=1, props=PROPERTIES)
    ask("POST publish", {"topic": "seen/2", "payload": "héllo", "retain": True, "qos": 1}, node=last_node)
    ask("GET topics?filter=seen/%23&after=<last>", last=topics)
    ask("GET messages?filter=seen/%23&after=<last>", last=messages)
    ask("GET traces")
    for trace in traces:
        ask("GET traces/<id>?after=<last>", id=trace, last=ask("GET traces/<id>", id=trace, node=last_node)["last"])
        ask.each("DELETE traces/<id>", "DELETE traces/<id>", "GET traces/<id>", id=trace)


def try_things(ask):
    for name in ("hook", "rule", "none"):
        for payload in ('{"to":"out/1"}', '{"to":"elsewhere"}', "no JSON"):
            ask(f"POST connectors/{name}/try", {"topic": "in/1" if name == "rule" else "orders/1", "payload": payload, **PUBLISHER})
    for fields in ({"select": "SELECT number() + 1 AS payload"}, {"select": "SELECT 'b' AS topic", "publish_to": ["c"]}, {"select": "("},
                   {"select": "SELECT 1 AS payload WHERE 0"}, {"select": "SELECT x'ff' AS payload, 1 AS qos, 1 AS retain"},
                   {"require": "topic = 'a'"}, {"require": "number() > 7"}, {"require": "("}, {"select": "1", "require": "1"}, {}):
        ask("POST rules/try", {"topic": "a", "payload": "7", **fields})
    for name in ("table", "fleet", "none"):
        for body in ({"user_name": "ann"}, {"user_name": "nobody"}, {}):
            ask.each(f"POST authentication/{name}/try", f"POST authentication/{name}/recheck", body=body)


def change_messages(ask):
    until = ask.scene.until
    ask("POST publish", {"topic": "site/news", **{key: value for key, value in MESSAGE.items() if key != "payload_base64"}})
    for topic in ("$SYS/x", "a/+", "plant/checked"):
        ask("POST publish", {"topic": topic, "payload": "too long"})
    ask.each("DELETE retained?filter=state/%23", "DELETE retained?filter=none", "DELETE retained?filter=$skeinmq/%23")
    for client in ("sleeper", "sensor"):
        first = ask(f"GET clients/{client}/queue")["messages"][0]["id"]
        ask.each(f"DELETE clients/{client}/queue?id=<id>", f"DELETE clients/{client}/queue?id=<id>&force=true", id=first)
    ask("POST queues/jobs/dead/replay?limit=1")
    until("queues/jobs", waiting=4, dead_letters=1)
    ask("POST queues/jobs/dead/replay", {"limit": 1})
    ask.each("DELETE queues/jobs/dead", "DELETE queues/jobs/waiting", "POST queues/idle/dead/replay", "POST connectors/rule/pause")
    until("connectors/rule", state="paused")
    ask("POST connectors/rule/dead/replay")
    until("connectors/rule", dead_letters=0, queued_messages=2)
    ask("POST connectors/rule/resume")
    until("connectors/rule", dead_letters=2, queued_messages=0)
    ask.each("DELETE connectors/rule/dead", "POST connectors/hook/skip", "POST connectors/hook/copy", "POST connectors/held/skip")
    for method, rest in (("DELETE", "/waiting"), ("DELETE", "/dead"), ("POST", "/dead/replay")):
        ask(f"{method} queues/none{rest}")
    for method, rest in (("DELETE", "dead"), *(("POST", verb) for verb in ("dead/replay", "pause", "resume", "skip", "copy"))):
        ask(f"{method} connectors/none/{rest}")
    get(ask, "queues/jobs", "connectors/rule", "clients/sleeper/queue", "retained?filter=state/%23")


def change_clients(ask):
    ask.each("DELETE clients/sensor/connection", "DELETE clients/sleeper/connection", "DELETE clients/nobody/connection",
             "DELETE clients/narrow/session", "DELETE clients/nobody/session", "DELETE sessions?offline_for_seconds=86400")
    ask("POST bans", {"user_name": "eve", "until": "2099-01-01T00:00:00Z", "note": "loud"})
    ask("POST bans", {"client_id": "banned"})
    for wrong in ({"client_id": "a", "user_name": "b"}, {"client_id": "a", "seconds": 1, "until": "2099-01-01T00:00:00Z"},
                  {"client_id": "a", "until": "2001-01-01T00:00:00Z"}):
        ask("POST bans", wrong)
    get(ask, "bans", "clients/sensor", "clients/narrow")
    ask.each("DELETE bans?user_name=eve", "DELETE bans?address=192.0.2.0/24", "DELETE bans?client_id=banned", "DELETE bans?client_id=none")


def with_revisions(ask, line, body, current):
    """With a wrong If-Match, then with the right one."""
    for wrong in ('"1"', '"0"', "x"):
        ask(line, body, headers={"If-Match": wrong})
    ask(line, body, headers={"If-Match": '"<revision>"'}, revision=current["revision"])


def change_users(ask):
    ask("POST users", {"name": "cat", "roles": ["unused"]})
    for body in ({"name": "cat"}, {"name": "dog", "password": PASSWORD}, {"name": "eel", **USER}, {"name": "fox", "tenant": "none"}):
        ask("POST users", body)
    ask("POST users", {"name": "gnu"}, token="tenant")
    with_revisions(ask, "PATCH users/cat", {"note": "changed", "client_id": None}, ask("GET users/cat"))
    for body in ({"keep_old": True}, {"finish": True}, {"password": PASSWORD}, None):
        ask("POST users/cat/rotate", body)
    for action in ("start", "cancel", "start"):
        ask("POST user-rotations", {"role": "unused", "action": action})
    get(ask, "user-rotations", "user-rotations?role=unused", "users/cat")
    for force in (False, True):
        ask("POST user-rotations", {"role": "unused", "action": "finish", "force": force})
    ask("PUT roles/sensor?dry_run=true", {"rules": []})
    with_revisions(ask, "PUT roles/unused", {"rules": "- {allow: [all], topics: ['#']}"}, ask("GET roles/unused"))
    changes = {"roles": [{"name": "bulk", "rules": OWN_TOPICS}], "users": [{"name": "hen", "roles": ["bulk"]}, {"name": "cat"}]}
    for existing in ("fail", "keep", "replace"):
        ask("POST user-changes", {**changes, "existing": existing})
    ask("POST user-changes", {"disable": ["hen", "none"], "delete": ["none"]})
    ask("POST user-changes", {"disable": ["hen", "none"], "delete": ["eel", "nil"]})
    for more in ({"dry_run": True, "try_user": "imp", "try_password": "wrong"}, {}, {}, {"existing": "keep"}, {"content": "imp:\n:x\n"}):
        ask("POST user-import", {"content": f"imp:{HASH}\n", "file_name": "passwd", "allow_no_tenant": True, **more})
    with_revisions(ask, "DELETE users/cat", None, ask("GET users/cat"))
    ask.each("DELETE users/cat", "POST users/cat/rotate", "DELETE roles/sensor", "DELETE roles/unused", "DELETE roles/none")
    ask("PATCH users/cat", {"note": "n"})
    with_revisions(ask, "PATCH tenants/beta", {"disabled": False}, ask("PUT tenants/beta", QUOTAS))
    token = ask("POST tenants/beta/tokens", {"note": "portal"})["id"]
    get(ask, "tenants/beta/tokens", "users", "roles", "user-export")
    ask.each("DELETE tenants/beta/tokens/<id>", "DELETE tenants/beta/tokens/<id>", id=token)
    ask.each("POST tenants/none/tokens", "DELETE tenants/beta", "DELETE tenants/none")


def change_definitions(ask):
    document = {"document": json.dumps({"stamps": [{"name": "who-plant", "topics": ["other"]}, {"name": "new", "topics": ["a"]}]})}
    for query in ("dry_run=true", "dry_run=true&owner=git", "dry_run=true&owner=git&prune=true", "force=true", "force=true"):
        ask(f"POST definition-changes?{query}", document)
    for wrong in ("stamps: [{name: a, topcs: [a]}]", "limits: {}", "queues: [{name: jobs, from: a}]", ": ["):
        ask("POST definition-changes", {"document": wrong, "source": "plant.yaml"})
    stamp = "definitions/stamps/mine"
    for revision in ("0", "0", "1"):
        ask(f"PUT {stamp}", {"topics": ["a"]}, headers={"If-Match": f'"{revision}"'})
    ask(f"PUT {stamp}?owner=me&force=true", {"name": "mine", "topics": ["b"], "with": ["client_id"]})
    ask(f"PUT {stamp}", {"name": "another", "topics": ["b"]})
    ask("PUT definitions/connectors/stored", {"target": "crm", "from": ["stored/#"]})
    ask.each(f"POST {stamp}/pause", f"POST {stamp}/pause", "GET definitions", f"POST {stamp}/resume", f"DELETE {stamp}",
             f"DELETE {stamp}?owner=me", f"DELETE {stamp}", f"POST {stamp}/pause", f"POST {stamp}/resume", "DELETE definitions/none/a",
             "DELETE definitions/queues/jobs", "POST definitions/queues/jobs/pause")


def change_the_node(ask):
    ask("PUT log-level", {"level": "warn"})
    ask.each("GET log-level", "POST config/reload", "GET log-level")
    for body in ({"name": "one"}, {"name": "one"}, {"name": "brief", "temporary": True}, {"name": "../x"}):
        ask("POST backup", body)
    get(ask, *(f"backup/brief?{query}" for query in ("file=FORMAT", "file=FORMAT&node=b&offset=1", "file=none", "file=FORMAT&node=x")))
    ask.each("GET backup/none?file=FORMAT", "DELETE backup/brief", "DELETE backup/none")
    file = ask.scene.folder / "skeinmq.yaml"
    good = file.read_text()
    file.write_text("limts: {}")
    ask("POST config/reload")
    file.write_text(good)
    ask.each("POST cluster/finalize", "POST cluster/rebalance", "POST cluster/leave", "POST cluster/recover")
    ask("POST cluster/nodes/b/leave", {"lose_sessions": True})


def control_connectors(ask):
    ask("PUT definitions/connectors/bridge", {"target": "far", "client_id": "bridge", "topics": ["up/# out 1"]})
    ask.scene.until("connectors/bridge", state="running")
    ask.each("GET connectors/bridge", "POST connectors/bridge/copy")
    ask.scene.source.publish("orders/refused", b"{}", qos=1)
    ask("POST connectors/hook/skip", until=200)
    ask.scene.until("connectors/hook", dead_letters=1)
    ask.each("GET connectors/hook/dead", "DELETE connectors/hook/dead")


def withdraw_from_a_connector(ask):
    """Late in the script, since a release that lacks the operation keeps the message."""
    ask.each("DELETE connectors/held/queue?id=<id>", "DELETE connectors/held/queue?id=<id>&force=true",
             "DELETE connectors/none/queue?id=<id>", id=ask("GET clients/$connector%2Fheld/queue")["messages"][0]["id"])


def follow_a_publish(ask):
    ask.each("GET pending?id=none", "DELETE pending?id=none", "GET receipt-counts?id=none&topic=unheard", "GET outcomes?id=none")


def look_for_a_stream(ask):
    ask.each("GET streams", "GET streams/none/messages", "POST streams/none/replays?into=queue/none&since=1h",
             "DELETE streams/none/replays?into=queue/none")


def replay_a_stream(ask):
    ask.scene.change("PUT", "definitions/streams/past", {"from": ["past/#"], "max_bytes": "1MiB"})
    ask.scene.until("streams/past/messages")
    for _ in range(3):
        ask.scene.change("POST", "publish", {"topic": "past/1", "payload": "x", "qos": 1})
    ask.scene.change("PUT", "definitions/queues/short", {"from": "past/#", "max_messages": 1})  # so the replay does not end
    ask.scene.until("queues/short", waiting=0)
    ask.each("GET streams/past/messages", "POST streams/past/replays?into=queue/short&since=earliest",
             "DELETE streams/past/replays?into=queue/short")


def plot_a_stream(ask):
    ask("GET streams/past/series")


def erase_from_a_stream(ask):
    ask.each("GET streams/past/readers", "DELETE streams/past/messages?filter=past/2", "POST scrub")


def withdraw_from_a_paused_rule(ask):
    ask.scene.change("POST", "connectors/rule/pause")
    ask.scene.until("connectors/rule", state="paused")
    ask.scene.change("POST", "publish", {"topic": "in/1", "payload": "{}", "qos": 1})
    ask("DELETE connectors/rule/queue?id=<id>", id=ask("GET connectors/rule/queue")["messages"][0]["id"])


def vary_readings(ask):
    pages = "prefix=a&limit=1&cursor=YQ"
    for path, parameters in {
        "overview": "history=false", "routes": "prefix=a&node=a&limit=1", "config": "node=a", "clients/sleeper/queue": "limit=1&after=1",
        "clients?prefix=sl": "username=a&listener=a&connected=true&node=a&order=queued&limit=1&cursor=YQ&search=a&address=192.0.2.1",
        "subscriptions": "filter=a&client_id=a&limit=1&cursor=YQ&tenant=acme",
        "problems?kind=dropped&search=narrow": "limit=1&tenant=acme", "retained?filter=state/3": "limit=1&cursor=YQ",
        "events": "after=a:1&kind=client.refused&client_id=a&username=a&limit=1&tenant=acme",
        "users": f"{pages}&role=sensor&client_id_prefix=a&tenant=acme", "roles": pages, "tenants": pages, "user-export": "cursor=YQ",
        "user-rotations": f"{pages}&role=sensor", "backup/none?file=FORMAT": "node=a&offset=1", "traces/none": "after=a:1",
        "explain?topic=mail/1": "client_id=a&username=a&qos=1&retain=true&payload_bytes=1&limit=1&subscribe=true&payload=a",
        "queues/jobs/waiting": "limit=1", "queues/jobs/running": "limit=1", "queues/jobs/dead": "limit=1",
        "connectors/rule/dead": "limit=1", "connectors/held/queue": "limit=1&after=1",
    }.items():
        ask.vary(f"GET {path}", parameters=parameters)
    for path in ("/livez", "/readyz", "/startupz", "/metrics", "history", "whoami", "cluster", "partitions", "copies", "log-level", "bans",
                 "clients/sleeper", "users/ann", "roles/sensor", "tenants/acme", "tenants/acme/tokens", "traces", "openapi.json", "queues",
                 "queues/jobs", "connectors", "connectors/hook", "definitions"):
        ask.vary(f"GET {path}")


def vary_changes_of_messages(ask):
    ask.vary("POST publish", {"topic": "unheard"}, fields=MESSAGE)
    for pairs in ([["k"]], [["k", 1]], [["k", "v", "w"]], [{"k": "v"}]):
        ask("POST publish", {"topic": "unheard", "user_properties": pairs})
    ask.vary("POST rules/try", {"topic": "a", "select": "SELECT 1 AS payload"},
             fields={**MESSAGE, **PUBLISHER, "require": "1", "publish_to": ["a"]})
    ask.vary("POST connectors/rule/try", {"topic": "in/1", "payload": '{"to":"out/1"}'}, fields={"qos": 1, **PUBLISHER})
    for line in ("DELETE retained?filter=none", "DELETE clients/nobody/connection", "DELETE clients/nobody/session",
                 "DELETE queues/idle/waiting", "DELETE queues/idle/dead", "DELETE connectors/hook/dead", "DELETE traces/none",
                 "POST connectors/hook/dead/replay", *(f"POST connectors/none/{verb}" for verb in ("pause", "resume", "skip", "copy"))):
        ask.vary(line)
    ask.vary("POST queues/idle/dead/replay", parameters="limit=1")
    for path in ("clients/worker/queue", "connectors/hook/queue"):
        ask.vary(f"DELETE {path}?id=0123456789abcdef-999", parameters="force=true")
    for path in ("topics", "messages"):
        get(ask, *(f"{path}?{query}" for query in ("filter=", "filter=a/%23/b", "filter=$share/g/a", "after=x", "x=1")), once=True)
        for token in (None, "read", "tenant"):
            ask(f"GET {path}", token=token)
    for body in (b"", b"[]", {"client_id": "a", "topic": "a"}, *varied_objects({"client_id": "a"}, {"seconds": 3601}),
                 *varied_objects({"topic": "a"})):
        if "id" in (made := ask("POST traces", body)):
            ask("DELETE traces/<id>", id=made["id"])
    ask("POST traces", {"topic": "a"}, token="read")


def vary_changes_of_users(ask):
    ask.vary("POST users", {"name": "u-<n>"}, fields={**USER, "tenant": "acme", "password": PASSWORD})
    ask.vary("PATCH users/hen", {}, fields=USER)
    ask.vary("POST users/imp/rotate", {}, fields={"password": PASSWORD, "keep_old": False, "finish": False})
    ask.vary("PUT roles/varied", {"rules": OWN_TOPICS}, "dry_run=true", {"note": "n"})
    rule = {"deny": ["all"], "literal": True, "users": ["a"], "clients": ["a"], "from": ["192.0.2.1"], "groups": ["a"],
            "wildcards_only": True}
    for odd in varied_objects(OWN_TOPICS[0], rule):
        ask("PUT roles/varied?dry_run=true", {"rules": [odd]})
    ask.vary("POST user-changes", {}, fields={"roles": [], "users": [], "disable": ["hen"], "delete": [], "existing": "keep"})
    for kind, given, optional in (("users", {"name": "v-<n>"}, {"roles": [], "note": "n"}), ("roles", {"name": "r-<n>", "rules": []}, {})):
        for odd in varied_objects(given, optional):
            ask("POST user-changes", {kind: [odd]})
    ask.vary("POST user-import", {"content": f"new:{HASH}\n", "dry_run": True, "existing": "keep"}, fields={
        "file_name": "a.csv", "try_user": "new", "try_password": "p", "format": "passwd", "no_password": True,
        "roles": ["sensor"], "ignore_columns": ["a"], "tenant": "acme", "allow_no_tenant": True, "tie_client_id": True,
        "device_secrets": True, "hash": "sha256", "salt_position": "prefix", "mac": "sha256", "pbkdf2_iterations": 10})
    ask("POST user-import", {"content": "", "content_base64": "AP8="})
    for odd in varied_objects({"content_base64": "AP8="}):
        ask("POST user-import", {**odd, "dry_run": True})
    ask.vary("POST user-rotations", {"role": "varied", "action": "cancel"}, fields={"force": True, "cursor": "YQ", "prefix": "a"})
    ask.vary("PUT tenants/varied", {}, fields=QUOTAS)
    ask.vary("PATCH tenants/varied", {}, fields={"note": "n", "max_users": 1, "disabled": False})
    ask.vary("POST tenants/zeta/tokens", {}, fields={"note": "n"})
    ask("PUT tenants/No%20Name", {})
    for path in ("users/none", "roles/none", "tenants/none", "tenants/acme/tokens/none"):
        ask.vary(f"DELETE {path}")
    ask.vary("POST bans", {"client_id": "b-<n>"}, fields={"seconds": 600, "until": "2099-01-01T00:00:00Z", "note": "n"})
    for odd in (*varied_objects({"user_name": "eve"}), *varied_objects({"address": "192.0.2.1"})):
        ask("POST bans", odd)
    ask.vary("DELETE bans", parameters="client_id=none&user_name=none&address=192.0.2.9")
    ask.vary("POST authentication/table/try", {"user_name": "ann"}, fields={"client_id": "c", "tenant": "acme", "cert_common_name": "n"})
    ask.vary("POST authentication/table/recheck", {"user_name": "ann"})


def vary_changes_of_the_node(ask):
    ask.vary("POST definition-changes?dry_run=true", {"document": json.dumps({"stamps": each_kind("hall")["stamps"]})},
             "owner=me&prune=true&force=true", {"source": "a.yaml"})
    ask.vary("PUT definitions/stamps/varied", {"topics": ["a"]}, "owner=me&force=true", {"name": "varied", "with": ["client_id"]})
    ask("PUT definitions/connectors/varied", {**RULE, "from": "in/#", "window": "2"})
    ask.vary("DELETE definitions/stamps/none", parameters="owner=me&force=true")
    for line in ("POST definitions/stamps/none/pause", "POST definitions/stamps/none/resume", "DELETE backup/none", "POST config/reload",
                 "POST cluster/rebalance", "POST cluster/finalize", "POST cluster/leave", "POST cluster/drain"):
        ask.vary(line)
    ask.vary("PUT log-level", {"level": "info"})
    ask.vary("POST backup", {"name": "one"}, fields={"temporary": False})
    ask.vary("POST cluster/recover", {"lose_newer": False})
    ask.vary("POST cluster/nodes/x/leave", {"lose_sessions": True})


def lose_a_node(ask):
    ask.steady_numbers = False
    ask.scene.kill("b")
    ask.scene.until("overview", silent_nodes=["b"])
    get(ask, "overview", "clients?prefix=sleeper", "subscriptions?filter=mail/%23", "queues", "connectors", "log-level", "config?node=b",
        "tenants/acme", "traces", "explain?topic=mail/1",
        *(f"clients/{name}" for name in ("sleeper", "nobody", "visitor", "narrow")),
        *(f"queues/{name}{rest}" for name in ("jobs", "idle") for rest in ("", "/waiting", "/dead")))
    ask("PUT log-level", {"level": "info"})
    ask("POST backup", {"name": "half"})


def prepare(ask):
    read_the_empty_nodes(ask)
    ask.scene.fill()
    for part in (read_the_node, read_clients, read_messages, read_users):
        part(ask)


def change(ask):
    for part in (watch_messages, try_things, change_messages, change_clients, change_users, change_definitions, change_the_node,
                 control_connectors):
        part(ask)


def of_one_node(ask):
    prepare(ask)
    vary_readings(ask)
    change(ask)
    for part in (withdraw_from_a_connector, follow_a_publish, vary_changes_of_messages, vary_changes_of_users, vary_changes_of_the_node,
                 look_for_a_stream, replay_a_stream, plot_a_stream, withdraw_from_a_paused_rule, erase_from_a_stream):
        part(ask)


def of_a_fixed_list(ask):
    prepare(ask)
    change(ask)
    lose_a_node(ask)


def of_a_coordinator(ask):
    ask.steady_numbers = False  # the order in which the nodes join decides who owns what
    get(ask, *CLUSTER)
    ask.each("POST cluster/finalize", "POST cluster/recover", "POST cluster/rebalance")
    for node in ("a", "b", "x"):
        ask(f"POST cluster/nodes/{node}/leave", {"lose_sessions": True})
    ask.scene.kill("c")
    ask("POST cluster/nodes/c/leave", {"lose_sessions": True}, until=200)
    ask("POST cluster/drain", node="b")
    ask("POST cluster/leave", node="b")


SCRIPTS = {"single": of_one_node, "fixed": of_a_fixed_list, "etcd": of_a_coordinator}
