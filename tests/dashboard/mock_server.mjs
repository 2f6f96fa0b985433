// A cluster of three nodes that does not exist: serves the built page and answers the API from made-up, moving figures.
//
//   node tests/dashboard/mock_server.mjs PAGE_FOLDER [PORT]      then open http://127.0.0.1:PORT/dashboard/
//
// For work on the page, and for tests of what a real cluster does not show at will. The answers have the form of docs/admin-api.md.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { extname, join } from "node:path";
import { pathToFileURL } from "node:url";

const TYPES = { ".css": "text/css", ".html": "text/html", ".js": "text/javascript", ".svg": "image/svg+xml" };
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; " +
  "connect-src 'self' ws: wss:; frame-ancestors 'none'; base-uri 'none'; form-action 'none'";
const NODES = ["mq-0", "mq-1", "mq-2"];
const ROLES = ["read", "operate", "admin"];
const PATHS = JSON.parse(readFileSync(new URL("../../docs/openapi.json", import.meta.url), "utf8")).paths;
// As long as what fleets use.
export const UUID = "7d444840-9dc0-11d1-b245-5ffdce74fad2";
const START = Date.now();

const base64 = (text) => Buffer.from(text).toString("base64");
const ago = (seconds) => new Date(Date.now() - seconds * 1000).toISOString();

const DENIED = {
  kind: "subscribe_denied", text: `The access rules denied its subscription to 'commands/${UUID}/#' (role sensor, rule 2).`, count: 3,
  since: ago(300), at: ago(20), topic: `commands/${UUID}/#`, rule: "role sensor, rule 2", action: "subscribe",
};

function makeClients() {
  const clients = [];
  for (let i = 0; i < 130; i += 1) {
    const connected = i % 7 !== 3;
    const queued = i % 7 === 3 ? (i * 37) % 900 : i === 8 ? 4213 : 0;
    clients.push({
      client_id: i === 0 ? "pump/7 <main>" : i === 10 ? UUID : `sensor-${String(i).padStart(4, "0")}`,
      node: connected ? NODES[i % 3] : null, owner: NODES[(i * 5) % 3], connected,
      listener: i % 4 ? "devices" : "field", protocol_version: i % 3 ? "5.0" : "3.1.1", username: i % 2 ? "plant" : "edge",
      address: connected ? `10.4.${i % 200}.17:${40000 + i}` : null, connected_at: connected ? ago(120 + i * 61) : null,
      durable: i % 5 !== 0, session_expiry_seconds: i % 5 ? 86400 : 0, keep_alive_seconds: 60,
      subscriptions: 1 + (i % 4), queued_messages: queued, queued_bytes: queued * 210, inflight: i % 3,
      ...(connected && { messages_in: i * 12_345, messages_out: i * 17, bytes_in: i * 2e6, bytes_out: i * 900, last_packet_at: ago(2) }),
      problems: i === 1 || i === 10 ? [DENIED] : [],
      last_seen: connected ? null : {
        at: ago(90_090), connected_at: ago(99_000), disconnected_at: ago(90_000), node: NODES[i % 3], listener: "tls://0.0.0.0:8883",
        address: "[2001:db8:85a3:8d3:1319:8a2e:370:7348]:51234", username: "edge", reason: "keep_alive",
        detail: "[MQTT-3.1.2-22] silent for 1.5 times the keep alive",
      },
    });
  }
  return clients;
}

function makeRetained() {
  const payloads = [
    ["plant/1/line/3/temperature", "21.7"], ["plant/1/line/3/state", '{"running":true,"speed":1450,"tags":["a","b"]}'],
    ["plant/1/line/4/state", '{"running":false}'], ["plant/2/firmware", Buffer.from([0, 1, 2, 250, 251, 252, 253, 10, 65, 66, 67])],
    ["plant/2/name", "Wärmepumpe Süd"], ["$SYS/broker/version", "SkeinMQ 0.1.0"],
  ];
  return payloads.map(([topic, payload], i) => ({
    topic, qos: i % 3, payload_bytes: Buffer.byteLength(payload), payload_base64: base64(payload), stored_at: ago(40 + i * 500),
    expires_at: i === 1 ? ago(-3600) : null,
  }));
}

function matcherOf(filter) {
  const pattern = filter.replace(/[.*$^()[\]|\\{}?]/g, "\\$&").replace(/\+/g, "[^/]*").replace(/\/?#$/, ".*");
  return (message) => new RegExp(`^${pattern}$`).test(message.topic);
}

// A row of any list of stored messages.
export const stored = (topic, payload, fields) => ({
  topic, client_id: null, qos: 1, payload_bytes: Buffer.byteLength(payload), payload_base64: base64(payload), ...fields,
});

export class Mock {
  constructor(page) {
    this.page = page;
    this.token = ""; // what a request has to show; empty: nothing
    this.role = "admin"; // what /whoami says
    this.demoted = false; // since then: changes are answered 403
    this.lost = []; // nodes whose copies are behind
    this.connectors = [];
    this.deadLetters = []; // of every connector
    this.jobs = { waiting: [], running: [], dead: [] }; // of every work queue
    this.replayed = []; // dead letters
    this.searched = 20_000; // messages for one page
    this.cutsAll = false; // payloads are cut even with `whole`
    this.silent = [];
    this.held = null; // answers about clients wait for this promise
    this.published = []; // more live topics, as [topic, payload]
    this.asked = []; // paths, in order
    this.clients = makeClients();
    this.retained = makeRetained();
    this.events = [];
    for (let i = 1; i <= 24; i += 1) {
      const kind = ["client.connected", "client.disconnected", "client.refused"][i % 3];
      const reason = ["", "keep_alive", "bad_credentials"][i % 3];
      this.event(kind, `sensor-${String(i).padStart(4, "0")}`, reason, 240 - i * 9);
    }
    this.event("client.refused", UUID, "Bad User Name or Password: password file: wrong user name or password", 20);
  }

  event(kind, client_id, reason, seconds = 0) {
    const id = this.events.length + 1;
    const where = { node: NODES[id % 3], listener: "tls://0.0.0.0:8883", address: "192.168.214.109:40111", username: "plant-linz" };
    this.events.push({ id, time: ago(seconds), kind, client_id, reason, ...where });
  }

  async listen(port = 0) {
    this.server = createServer((request, response) => this.answer(request, response));
    await new Promise((resolve) => this.server.listen(port, "127.0.0.1", resolve));
    this.url = `http://127.0.0.1:${this.server.address().port}`;
    return this;
  }

  async close() {
    this.server.closeAllConnections?.();
    await new Promise((resolve) => this.server.close(resolve));
  }

  async answer(request, response) {
    const url = new URL(request.url, "http://mock");
    this.asked.push(`${request.method} ${url.pathname}`);
    if (url.pathname.startsWith("/dashboard/")) return this.file(url.pathname.slice("/dashboard/".length) || "index.html", response);
    if (url.pathname.startsWith("/api/v1/clients")) await this.held;
    const [status, body] = this.judge(request, url);
    response.writeHead(status, { "Content-Type": "application/json", "Cache-Control": "no-store" });
    response.end(JSON.stringify(body));
    return undefined;
  }

  file(name, response) {
    try {
      const bytes = readFileSync(join(this.page, name));
      response.writeHead(200, { "Content-Type": TYPES[extname(name)] ?? "text/plain", "Content-Security-Policy": POLICY });
      response.end(bytes);
    } catch {
      response.writeHead(404).end();
    }
  }

  judge(request, url) {
    if (this.token && request.headers.authorization !== `Bearer ${this.token}`) {
      return [401, { error: request.headers.authorization ? "the token is not right" : "a bearer token is needed" }];
    }
    if (request.method !== "GET" && this.demoted) return [403, { error: "it needs the role operate" }];
    const path = url.pathname.replace("/api/v1/", "").split("/").map(decodeURIComponent);
    const handler = this[`on_${path[0].replace("-", "_")}`];
    return handler ? handler.call(this, path, url.searchParams, request.method) : [404, { error: "there is nothing here" }];
  }

  // What the node with that index counted, then.
  figures(i, time) {
    const t = (time - START) / 1000 + 86_000;
    const wave = 1 + 0.18 * Math.sin(t / 9 + i) + 0.06 * Math.sin(t * 1.7 + i * 2);
    return {
      time, uptime_seconds: Math.floor(t) + i * 400, connections: this.clients.filter((client) => client.node === NODES[i]).length,
      sessions: 4100 + i * 13, subscriptions: 9120 + i, retained_messages: this.retained.length,
      queued_messages: Math.round(420 * wave) + i,
      messages_in_total: Math.round(t * 2100 + 300 * (wave - 1) * 40), messages_out_total: Math.round(t * 6300 + 900 * (wave - 1) * 40),
      bytes_in_total: Math.round(t * 2100 * 190), bytes_out_total: Math.round(t * 6300 * 190), dropped_total: 0,
      lost_total: 0, lost_by_reason: {}, no_subscriber_total: 12,
      cpu_seconds_total: t * 0.4 + wave, memory_bytes: 6e8 * wave,
      latency: {
        publish_ack: { p50: 0.0011 * wave, p99: 0.0043 * wave * wave },
        publish_deliver: { p50: 0.0004 * wave, p99: 0.0019 * wave * wave },
      },
    };
  }

  on_overview(path, query) {
    const now = Date.now();
    const nodes = NODES.map((node, i) => ({
      node, version: "0.1.0 (5aac30c)", state: "serving", linked: 2, routes: 27_000, partitions: [86, 85, 85][i], outbox_messages: 0,
      ...this.figures(i, now), disk_free_bytes: 7e10, disk_size_bytes: 1e11, reload_refused: false, dropping_clients: [],
      listeners: [{ name: "devices", url: "tls://0.0.0.0:8883", connections: 37 }],
      ...(query.get("history") ? { history: Array.from({ length: 180 }, (_, k) => this.figures(i, now - (180 - k) * 1000)) } : {}),
      websocket_listeners: i === 0 ? [{ name: "web", url: this.websocket ?? "ws://0.0.0.0:8083/mqtt" }] : [],
    }));
    return [200, { time: now, nodes: nodes.filter(({ node }) => !this.silent.includes(node)), silent_nodes: this.silent }];
  }

  on_cluster() {
    const members = NODES.map((node, i) => ({
      node, number: i, address: `${node}.mq-peers:7883`, state: this.silent.includes(node) ? "offline" : "active", self: i === 0,
      linked: !this.silent.includes(node), partitions: [86, 85, 85][i],
    }));
    return [200, {
      node: "mq-0", number: 0, version: "0.1.0", cluster: "plant", coordinator: "etcd", lease: true, state: "serving", ready: true,
      partitions: 256, moving: 0, copies: 2, at_risk: 0, members,
      min_copies: 1, below_min: 0, offline: 0, at_risk_since: null, coordinator_error: null,
    }];
  }

  on_streams() {
    return [200, { streams: [], silent_nodes: [] }];
  }

  on_history() {
    const now = Date.now();
    const dayOf = (i) => Array.from({ length: 1400 }, (_, k) => this.figures(i, now - (1400 - k) * 60_000));
    return [200, { nodes: NODES.map((node, i) => ({ node, history: dayOf(i) })), silent_nodes: [] }];
  }

  on_whoami() {
    const allowed = Object.entries(PATHS).flatMap(([path, methods]) => Object.entries(methods)
      .filter(([, operation]) => ROLES.indexOf(operation["x-role"]) <= ROLES.indexOf(this.role))
      .map(([method]) => `${method.toUpperCase()} ${path}`));
    return [200, { name: "desk", role: this.role, allowed }];
  }

  on_copies() {
    const rowOf = (_, partition) => {
      const first = (partition * 7 + (partition >> 3)) % 3;
      const copies = [first, (first + 1) % 3].map((i) => ({ node: NODES[i], in_sync: !this.lost.includes(NODES[i]), sequence: 9 }));
      const inSync = copies.filter((copy) => copy.in_sync);
      return { partition, state: ["offline", "at_risk", "ok"][inSync.length], owner: inSync[0]?.node ?? null, copies };
    };
    return [200, { partitions: Array.from({ length: 256 }, rowOf), silent_nodes: this.silent }];
  }

  pageOf(all, query) {
    const [id, publisher, limit] = [query.get("id"), query.get("publisher"), Number(query.get("limit") ?? 20)];
    const matches = matcherOf(query.get("filter") ?? "#");
    const most = query.get("whole") === "true" && !this.cutsAll ? Infinity : 1024;
    const page = { messages: [], total: all.length, silent_nodes: [] };
    let at = Number(query.get("cursor") ?? 0);
    for (const row of all.slice(at, at + this.searched)) {
      if (page.messages.length === limit) break;
      at += 1;
      if (!matches(row) || (id && id !== (row.letter_id ?? row.id))) continue;
      if (publisher && !row.client_id) page.unknown_publishers = true;
      if (publisher && row.client_id !== publisher) continue;
      page.messages.push({ ...row, payload_base64: base64(Buffer.from(row.payload_base64, "base64").subarray(0, most)) });
    }
    return [200, { ...page, next: at < all.length ? String(at) : null }];
  }

  // Lists, replays or drops.
  dead(letters, query, method) {
    if (method === "GET") return this.pageOf(letters, query);
    const at = letters.findIndex((letter) => query.get("id") === (letter.letter_id ?? letter.id));
    if (query.has("id") && at < 0) return [409, { error: "there is no such dead letter" }];
    const taken = query.has("id") ? letters.splice(at, 1) : letters.splice(0);
    if (method === "POST") this.replayed.push(...taken);
    return [200, { dead_letters: taken.length }];
  }

  on_queues([, name, part], query, method) {
    if (part) return part === "dead" ? this.dead(this.jobs.dead, query, method) : this.pageOf(this.jobs[part], query);
    const queue = { name, owner: "mq-0", worker_filter: `$share/${name}/#`, dead_letters: this.jobs.dead.length, worker_list: [] };
    return [200, name ? queue : { queues: [], silent_nodes: [] }];
  }

  on_connectors([, name, part], query, method) {
    if (part) return part === "dead" ? this.dead(this.deadLetters, query, method) : this.pageOf([], query);
    return [200, name ? this.connectors.find((each) => each.name === name) : { connectors: this.connectors, silent_nodes: [] }];
  }

  on_definitions() {
    return [200, { definitions: [], targets: [], silent_nodes: [] }];
  }

  failConnector() {
    this.connectors = [{
      name: "crm", type: "http", target: "https://crm.example/***", node: "mq-1", state: "failing", since: ago(600), last_error_at: ago(1),
      last_error: "HTTP 401", queued_messages: 400, queued_bytes: 80_000, oldest_seconds: 600, dead_letters: 3, sent: 1_200_000,
      received: 0, retried: 12, dropped: 0, expired: 0,
    }];
  }

  on_subscriptions() {
    const rowOf = ({ client_id, owner }) => ({ client_id, node: owner, filter: `devices/${client_id}/commands/#`, qos: 1, share: null });
    return [200, { subscriptions: this.clients.slice(0, 20).map(rowOf), next: null, silent_nodes: [] }];
  }

  on_bans() {
    const ban = { client_id: null, user_name: null, address: null, until: ago(-90_000), source: "operator", node: null };
    const bans = [
      { ...ban, client_id: UUID, note: "publishes 400 messages a second since its update" },
      { ...ban, address: "192.0.2.0/24", until: null, source: "configuration", note: "" },
    ];
    return [200, { bans, silent_nodes: [] }];
  }

  on_topics(path, query) {
    const count = Number(query.get("after") || 0) + 1;
    const rowOf = (topic, payload) => ({
      topic, node: "mq-0", count,
      messages: [{ time: ago(0), qos: 1, retain: false, payload_bytes: payload.length, payload_base64: base64(payload) }],
    });
    const topics = [rowOf("plant/pressure", JSON.stringify({ bar: count, note: "x".repeat(200) })), rowOf(`devices/${UUID}/state`, "on")];
    topics.push(...this.published.splice(0).map((message) => rowOf(...message)));
    return [200, { topics, last: String(count), evicted: 0, silent_nodes: [] }];
  }

  on_traces([, id], query) {
    const trace = { id: "t1", client_id: null, topic: "devices/#", seconds_left: 540 };
    if (!id) return [200, { traces: [trace] }];
    const events = [["received", "21 bytes on listener tls://0.0.0.0:8883"], ["dead_letter", "HTTP 422"]].map(([step, why], index) => ({
      id: index + 1, time: ago(5), node: "mq-0", step, client_id: UUID, topic: `devices/${UUID}/state`, message: "bc595a0011223345", why,
      rule: null, nodes: [],
    }));
    return [200, { ...trace, events: query.get("after") ? [] : events, last: "2", lost: 0, silent_nodes: [] }];
  }

  on_users([, name]) {
    const user = {
      name: UUID, client_id: UUID, roles: ["sensor"], rules: [{ deny: ["retain"], topics: ["#"] }], superuser: false, disabled: false,
      note: "hall 3, by the compressor", passwords: ["sha512"], revision: 7,
    };
    return [200, name ? user : { users: [user], next: null, total: 1 }];
  }

  on_problems(path, query) {
    const clients = this.clients.filter((client) => client.problems.length > 0 && client.client_id.includes(query.get("search") ?? ""));
    return [200, { clients, total: clients.length, truncated: false, silent_nodes: this.silent }];
  }

  on_user_rotations() {
    return [200, { users: [{ name: UUID, uses: "old", old_client_id: UUID, old_login_at: ago(60) }], next: null, silent_nodes: [] }];
  }

  on_roles([, name]) {
    const role = { rules: [{ allow: ["publish"], topics: ["devices/%u/#"] }], note: "", revision: 3 };
    if (name) return [200, { ...role, name, users: 1 }];
    return [200, { roles: [{ ...role, name: "sensor", users: 1 }, { ...role, name: "spare", users: 0 }] }];
  }

  on_clients(path, query, method) {
    if (path[1] !== undefined) return this.client(path, query, method);
    const wanted = (name) => query.get(name) ?? "";
    let found = this.clients.filter((client) =>
      client.client_id.includes(wanted("search")) &&
      (!wanted("username") || client.username === wanted("username")) &&
      (!wanted("listener") || client.listener === wanted("listener")) &&
      (!wanted("connected") || String(client.connected) === wanted("connected")) &&
      (!wanted("node") || client.node === wanted("node")));
    const limit = Number(wanted("limit") || 100);
    if (wanted("order") === "queued") {
      found = [...found].sort((a, b) => b.queued_messages - a.queued_messages).slice(0, limit);
      return [200, { clients: found, next: null, silent_nodes: this.silent }];
    }
    const from = Number(wanted("cursor") || 0);
    const next = from + limit < found.length ? String(from + limit) : null;
    return [200, { clients: found.slice(from, from + limit), next, silent_nodes: this.silent }];
  }

  client([, id, part], query, method) {
    const client = this.clients.find((each) => each.client_id === id);
    if (!client) return [404, { error: `there is no session of '${id}'` }];
    if (method === "DELETE") {
      this.clients = this.clients.filter((each) => each !== client);
      this.event("client.disconnected", id, part === "session" ? "deleted" : "kicked");
      return [200, {}];
    }
    if (part === "queue") {
      const messages = Array.from({ length: client.queued_messages }, (_, i) => ({
        retain: false, ...stored(`plant/${i % 3}/alarm`, `{"level":${i},"unit":"bar"}`),
        id: `m${i}`, received_at: ago(300), expires_at: null,
      }));
      return this.pageOf(messages, query);
    }
    const subscription_list = Array.from({ length: client.subscriptions }, (_, i) => ({
      filter: ["plant/+/alarm", "plant/#", "jobs/weld", "time"][i], qos: i % 3, no_local: i === 1, retain_as_published: i === 2,
      retain_handling: 0, identifier: i === 2 ? 7 : null, share: i === 2 ? "welders" : null,
    }));
    return [200, { ...client, subscription_list }];
  }

  on_retained(path, query, method) {
    const matches = matcherOf(query.get("filter") ?? "#");
    if (method === "DELETE") {
      const before = this.retained.length;
      this.retained = this.retained.filter((message) => !matches(message));
      return [200, { deleted: before - this.retained.length }];
    }
    return this.pageOf(this.retained, query);
  }

  on_events(path, query) {
    const after = Number(query.get("after") || 0);
    const kind = query.get("kind");
    const events = this.events.filter((event) => event.id > after && (!kind || event.kind === kind) &&
      (!query.get("client_id") || event.client_id === query.get("client_id"))).slice(-100);
    return [200, { events, last: String(this.events.length), silent_nodes: this.silent }];
  }

  on_config() {
    const values = [
      ["admin.listen", "0.0.0.0:9883", "file:broker.yaml:3"], ["admin.token_file", "***", "file:broker.yaml:4"],
      ["cluster.etcd", "http://etcd:2379", "environment"], ["limits.max_inflight", 20, "default"],
      ["limits.max_packet_size", 1048576, "default"], ["log.level", "info", "flag"], ["net.shards", 0, "default"],
      ["node.id", "mq-0", "environment"], ["storage.durability", "fsync", "default"],
    ].map(([key, value, source]) => ({ key, value, source }));
    return [200, { values }];
  }

  on_explain(path, query) {
    const topic = query.get("topic") ?? "";
    const receivers = [
      ["sensor-0002", "mq-2", "plant/#", 1, true, "deliver", "connected", "rules.yaml:4"],
      ["sensor-0003", "mq-0", "plant/+/alarm", 1, false, "queue", "durable, offline", ""],
      [UUID, "mq-1", "plant/+/line/+/machine/+/alarm", 1, true, "deliver", "connected; one member of the group is picked", "acl:2"],
      ["sensor-0005", "mq-1", "#", 0, true, "drop", "may not read it", "rules.yaml:9"],
    ].map(([client_id, node, filter, qos, connected, would, why, rule]) =>
      ({ client_id, node, filter, qos, share: null, connected, would, why, rule }));
    const client = query.get("client_id");
    const publisher = client ? { client_id: client, allowed: client !== "guest", rule: "rules.yaml:2" } : null;
    return [200, { topic, publisher, retained: topic.startsWith("plant/"), receivers, silent_nodes: this.silent }];
  }
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? "").href) {
  const mock = await new Mock(process.argv[2]).listen(Number(process.argv[3] ?? 8800));
  console.log(`${mock.url}/dashboard/`);
}
