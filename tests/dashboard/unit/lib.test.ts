// The parts of the page that need no browser: rates, figures as text, payloads, trees, addresses, axes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathOf, segment } from "../../../broker/admin/dashboard/src/lib/api";
import type { FillingQueue, NodeOverview, Overview } from "../../../broker/admin/dashboard/src/lib/api_types";
import { reachable } from "../../../broker/admin/dashboard/src/lib/broker";
import { jsonFile, passwordFile } from "../../../broker/admin/dashboard/src/lib/download";
import { bytes, count, duration, expiry, latency, moment, plural, rate, short } from "../../../broker/admin/dashboard/src/lib/format";
import { overdue, pauseAfter } from "../../../broker/admin/dashboard/src/lib/freshness";
import { lacksPast, NO_HISTORY, remember, SAMPLES, samplesOfDay } from "../../../broker/admin/dashboard/src/lib/history";
import { addRows, MAX_MESSAGES, MAX_TOPICS } from "../../../broker/admin/dashboard/src/lib/live";
import { asHex, asJson, asText, bestView, decodeBase64, preview } from "../../../broker/admin/dashboard/src/lib/payload";
import { rootOf } from "../../../broker/admin/dashboard/src/lib/place";
import { gapOfPoints, linesOf, rangeOf } from "../../../broker/admin/dashboard/src/lib/plot";
import { withPage } from "../../../broker/admin/dashboard/src/lib/series";
import { rateOf, ratesOfAll, ratesOfNode, worstLatency } from "../../../broker/admin/dashboard/src/lib/rates";
import { hashOf, parseRoute } from "../../../broker/admin/dashboard/src/lib/route";
import { commandTopic, filtersInStream, filtersOfDevice, forAllDevices } from "../../../broker/admin/dashboard/src/lib/device_topics";
import { rulesText } from "../../../broker/admin/dashboard/src/lib/rules";
import { ceiling, nearest, positionOf, runs } from "../../../broker/admin/dashboard/src/lib/scale";
import { sentences } from "../../../broker/admin/dashboard/src/lib/sentences";
import { birthTopicOf, metricsOf } from "../../../broker/admin/dashboard/src/lib/sparkplug";
import { TenantScope, WHOLE_CLUSTER } from "../../../broker/admin/dashboard/src/lib/tenant_scope";
import { parseQuota, QUOTAS, quotaText } from "../../../broker/admin/dashboard/src/lib/tenants";
import { treeOf } from "../../../broker/admin/dashboard/src/lib/tree";
import { visible } from "../../../broker/admin/dashboard/src/lib/visible";
import { merge } from "../../../broker/admin/dashboard/src/screens/events";
import { fillingQueues } from "../../../broker/admin/dashboard/src/screens/filling_queues";
import { recentLosses } from "../../../broker/admin/dashboard/src/screens/loss";
import { troubles } from "../../../broker/admin/dashboard/src/screens/overview";
import { ledBy, ranges } from "../../../broker/admin/dashboard/src/screens/partitions";

const utf8 = (text: string) => new TextEncoder().encode(text);

function node(name: string, fields: Partial<NodeOverview> = {}): NodeOverview {
  return {
    node: name, time: 0, version: "1", state: "serving", linked: 0, uptime_seconds: 100, connections: 2, sessions: 3, subscriptions: 4,
    routes: 5, retained_messages: 6, queued_messages: 7, messages_in_total: 100, messages_out_total: 200,
    bytes_in_total: 1000, bytes_out_total: 2000, dropped_total: 0, partitions: 1, outbox_messages: 0,
    lost_total: 0, lost_by_reason: {}, no_subscriber_total: 0, cpu_seconds_total: 0, memory_bytes: 0, dropping_clients: [], ...fields,
  };
}
const overview = (time: number, ...nodes: NodeOverview[]): Overview => ({
  time, nodes: nodes.map((each) => ({ ...each, time })), silent_nodes: [],
});

test("a rate is what a counter gained in a second", () => {
  assert.equal(rateOf(100, 350, 500), 500);
  assert.equal(rateOf(100, 100, 1000), 0);
  assert.equal(rateOf(100, 99, 1000), null, "the node was restarted");
  assert.equal(rateOf(undefined, 5, 1000), null);
  assert.equal(rateOf(1, 5, 0), null);
});

test("a node that was restarted, or was not there before, has no rate", () => {
  const before = overview(0, node("a"), node("b", { uptime_seconds: 900, messages_in_total: 0 }));
  const after = overview(2000, node("a", { messages_in_total: 300 }), node("b", { uptime_seconds: 1 }), node("c"));
  assert.equal(ratesOfNode(before, after, "a").messagesIn, 100);
  assert.equal(ratesOfNode(before, after, "b").messagesIn, null);
  assert.equal(ratesOfNode(before, after, "c").messagesIn, null);
  assert.equal(ratesOfAll(before, after).messagesIn, 100);
  assert.equal(ratesOfAll(null, after).messagesIn, null);
});

test("the latency is the worst node's", () => {
  const latencies = (p50: number | null, p99: number | null) => ({ latency: { publish_ack: { p50, p99 }, publish_deliver: null } });
  const nodes = [node("a", latencies(0.001, 0.01)), node("b", latencies(0.002, null)), node("c")];
  assert.deepEqual(worstLatency(nodes, "publish_ack"), { p50: 0.002, p99: 0.01 });
  assert.deepEqual(worstLatency(nodes, "publish_deliver"), { p50: null, p99: null });
});

test("the history is bounded, and a repeated answer is a gap", () => {
  let history = NO_HISTORY;
  for (let i = 0; i < SAMPLES + 5; i += 1) history = remember(history, overview(i * 1000, node("a", { messages_in_total: i * 10 })));
  assert.equal(history.samples.length, SAMPLES);
  assert.equal(history.samples.at(-1)?.messagesIn, 10);
  assert.equal(history.samples.at(-1)?.connections, 2);
  assert.equal(remember(history, history.overview!).samples.at(-1)?.messagesIn, null);
});

test("what the nodes remember becomes the curves of the last minutes", () => {
  // Each counts at moments of its own, by a clock of its own; b was started a minute ago.
  const counted = (name: string, since: number, now: number, rate: number) => {
    const moments = Array.from({ length: since + 1 }, (_, i) => ({ time: now - 400 - (since - i) * 1000, many: i * rate }));
    const rows = moments.map(({ time, many }) => node(name, { time, messages_in_total: many }));
    return node(name, { time: now, messages_in_total: since * rate + 0.4 * rate, history: rows });
  };
  const answer = { time: 500_000, silent_nodes: [], nodes: [counted("a", 179, 500_000, 10), counted("b", 59, 99_000, 20)] };
  const { samples, before } = remember(remember(NO_HISTORY, overview(1, node("a"))), answer);
  const rates = samples.map((sample) => sample.messagesIn && Math.round(sample.messagesIn));
  assert.deepEqual(rates, [null, ...Array(120).fill(10), ...Array(59).fill(30)]);
  assert.deepEqual([samples[0]?.time, samples.at(-1)?.time, before?.time], [321_000, 500_000, 499_000]);
  assert.deepEqual([samples[0]?.connections, samples.at(-1)?.connections], [2, 4]);
});

test("figures as people read them", () => {
  assert.deepEqual([0, 1234, 9999, 12_345, 999_950, 1_500_000].map(short), ["0", "1,234", "9,999", "12.3k", "1M", "1.5M"]);
  assert.deepEqual([0, 0.25, 2, 14.4].map(rate), ["0", "0.25", "2", "14"]);
  assert.deepEqual([0, 1023, 1024, 1536, 1 << 20].map(bytes), ["0 B", "1023 B", "1 KiB", "1.5 KiB", "1 MiB"]);
  assert.deepEqual([0.0000004, 0.00047, 0.0123, 2].map(latency), ["0.4 µs", "470 µs", "12.3 ms", "2 s"]);
  assert.deepEqual([0, 59, 60, 3661, 93_784, 86_400].map(duration), ["0s", "59s", "1m", "1h 1m", "1d 2h", "1d"]);
  assert.deepEqual([0, 60, 0xffffffff, null].map(expiry), ["when it disconnects", "after 1m", "never", "never"]);
  assert.deepEqual([short, rate, bytes, latency, duration, count].map((each) => each(null)), Array(6).fill("–"));
  assert.equal(plural(1, "message"), "1 message");
  assert.equal(plural(1200, "message"), "1,200 messages");
});

test("a moment has its date when that is not today's", () => {
  process.env.TZ = "America/New_York";
  const now = new Date(2026, 4, 7, 12, 0, 0);
  assert.equal(moment(new Date(2026, 4, 7, 9, 5, 3).toISOString(), now), "09:05:03 UTC−4");
  assert.equal(moment(new Date(2026, 3, 30, 9, 5, 3).toISOString(), now), "2026-04-30 09:05:03 UTC−4");
  assert.equal(moment(null), "–");
  assert.equal(moment("soon"), "soon");
});

test("payloads: text, JSON, hexadecimal", () => {
  assert.equal(asText(utf8("Süd")), "Süd");
  assert.equal(asText(Uint8Array.of(0xff)), null);
  assert.equal(asText(utf8("Süd").subarray(0, 2)), null);
  assert.equal(asText(utf8("Süd").subarray(0, 2), true), "S", "cut in the middle of a character");
  assert.equal(asJson(utf8('{"a":1}')), '{\n  "a": 1\n}');
  assert.equal(asJson(utf8("{a")), null);
  assert.equal(asHex(utf8("0123456789abcdef!\n")),
    "0000  30 31 32 33 34 35 36 37  38 39 61 62 63 64 65 66  0123456789abcdef\n" +
    `0010  21 0a${" ".repeat(18)}  ${" ".repeat(23)}  !.`);
  const datas = [utf8("21.5"), utf8("[1]"), Uint8Array.of(0, 1), utf8("[1")];
  assert.deepEqual(datas.map((data) => bestView(data)), ["text", "json", "hex", "text"]);
  assert.equal(preview(Uint8Array.of()), "(empty)");
  assert.equal(preview(Uint8Array.of(0, 255)), "00 ff");
  assert.equal(preview(utf8("a\n b")), "a b");
  assert.deepEqual(decodeBase64("AP8="), Uint8Array.of(0, 255));
});

test("topics as a tree keep empty levels and messages of inner topics", () => {
  const tree = treeOf(["a", "a/b", "a//b", "/a"].map((topic) => ({ topic })));
  assert.equal(tree.leaves.length, 4);
  assert.deepEqual(tree.branches.map((it) => [it.level, it.leaves.length, it.leaf?.topic]), [["a", 3, "a"], ["", 1, undefined]]);
  assert.deepEqual(tree.branches[0]?.branches.map((branch) => branch.topic), ["a/b", "a/"]);
  assert.equal(tree.branches[1]?.branches[0]?.leaf?.topic, "/a");
});

test("an address names the screen, a client of any name, and filters", () => {
  for (const id of ["plain", "a/b", "ü?#% &", "..", "\u0001"]) {
    assert.deepEqual(parseRoute(hashOf("clients", id, { view: "a&b=c" })), { screen: "clients", id, tenant: "", query: { view: "a&b=c" } });
  }
  assert.deepEqual(parseRoute(""), { screen: "overview", id: null, tenant: "", query: {} });
  assert.deepEqual(parseRoute("#/clients/%zz"), { screen: "clients", id: "%zz", tenant: "", query: {} });
  assert.equal(hashOf("clients", null, { prefix: "" }), "#/clients");
});

test("requests leave out what is empty, and escape the rest", () => {
  assert.equal(pathOf("users/{name}/rotate", { name: "$&/{id}", id: 1 }), "/api/v1/users/%24%26%2F%7Bid%7D/rotate?id=1");
  assert.equal(pathOf("clients", { prefix: "a&b", node: "", limit: 50, cursor: undefined }), "/api/v1/clients?prefix=a%26b&limit=50");
});

test("the API is beside the page, whatever path a proxy gives them", () => {
  const pages = ["/dashboard/", "/mq/dashboard/", "/dashboard/mq/dashboard/"];
  assert.deepEqual(pages.map(rootOf), ["/", "/mq/", "/dashboard/mq/"]);
});

test("the axis ends at a round number", () => {
  assert.deepEqual([[], [0], [3], [7], [11], [100], [0.0003]].map((values) => ceiling(values)), [1, 1, 3, 8, 15, 100, 0.0003]);
  assert.equal(ceiling([null, 3 << 20], 1024), 3 << 20);
});

test("a line is broken where nothing is known", () => {
  const times = [-200_000, 0, 1000, 2000, 3000, 60_000];
  assert.deepEqual(runs([9, 1, 2, null, 3, 4], times), [[1, 2], [4], [5]], "too old, a gap, a pause");
  assert.equal(positionOf(times, 5), 1);
  assert.equal(positionOf([0, 90_000], 0), 0.5);
  assert.equal(nearest(times, 1), 5);
  assert.equal(nearest(times, positionOf(times, 3) - 0.001), 3);
  assert.equal(nearest(times, 0.9), null);
});

test("partitions by node", () => {
  const rows = ["b", "a", "a", null, "a", "a10", "a9"].map((name, partition) => ({ partition, epoch: 1, node: name }));
  assert.deepEqual(ledBy(rows).map((each) => each.node), ["a", "a9", "a10", "b", null]);
  assert.equal(ranges([1, 2, 4]), "1–2, 4");
  assert.equal(ranges([]), "");
});

test("events are kept once, newest first", () => {
  const event = (id: number, name: string, time: string) => ({ id, node: name, time, kind: "client.connected" });
  const first = [event(2, "a", "2026-01-01T00:00:02Z"), event(1, "a", "2026-01-01T00:00:01Z")];
  const all = merge(first, [event(2, "a", "2026-01-01T00:00:02Z"), event(2, "b", "2026-01-01T00:00:03Z")]);
  assert.deepEqual(all.map((each) => `${each.node}${each.id}`), ["b2", "a2", "a1"]);
  assert.equal(merge(first, []), first);
});

test("what is wrong is said in words", () => {
  const member = (name: string, fields = {}) =>
    ({ node: name, number: 0, address: "", state: "active", self: name === "a", linked: true, partitions: 1, ...fields });
  const cluster = {
    node: "a", version: "1", cluster: "c", coordinator: "etcd", lease: true, state: "serving", ready: true, partitions: 3, moving: 0,
    copies: 2, at_risk: 0, below_min: 0, offline: 0, coordinator_error: null,
    members: [member("a"), member("b", { linked: false }), member("c", { state: "offline", linked: false })],
  };
  const now = { ...overview(1, node("a", { outbox_messages: 2 })), silent_nodes: ["c"] };
  assert.deepEqual(troubles({ ...cluster, lease: false }, now), [
    "No answer from c.", "a does not reach b.", "c is offline.", "The other nodes do not count on a.",
    "2 messages wait in outboxes for offline nodes.",
  ]);
  assert.deepEqual(troubles({ ...cluster, members: [member("a")] }, overview(1, node("a"))), []);
  const undeclared = [{ kind: "streams", name: "history", messages: 2 }, { kind: "queues", name: "empty", messages: 0 }];
  assert.deepEqual(troubles(null, overview(1, node("a", { undeclared }))), [
    "streams/history is no longer declared, and keeps 2 messages. Declare it again, or delete it under Connectors, Definitions.",
  ]);
  assert.deepEqual(troubles(null, overview(1, node("a"), node("b", { reload_refused: true }))), [
    "b has not applied all changes of its configuration; config.refused in its log says why.",
  ]);
  assert.deepEqual(troubles({ ...cluster, members: [{ ...member("a"), sync_micros: 300_000, slow_disk: true }] }, overview(1, node("a"))), [
    "The disk of a takes 300 ms a sync, much longer than its peers' disks.",
  ]);
  const dropping_clients = [{ client_id: "$connector/archive", limit: "max_total_queued_bytes", dropped_messages: 12 },
    { client_id: "listed elsewhere", limit: "max_queued_bytes", dropped_messages: 1 }];
  assert.deepEqual(troubles(null, overview(1, node("a"), node("b", { dropping_clients }))), [
    "$connector/archive has lost 12 messages at limits.max_total_queued_bytes.",
  ]);
});

test("queues that refuse come first, and those that do not grow last", () => {
  const queue = (client_id: string, seconds_left: number | null, refusing = false) =>
    ({ client_id, seconds_left, refusing }) as FillingQueue;
  const a = node("a", { filling_queues: [queue("late", 900), queue("still", null)] });
  const b = node("b", { filling_queues: [queue("full", null, true), queue("soon", 5)] });
  assert.deepEqual(fillingQueues(overview(1, a, b, node("older"))).map((each) => each.client_id), ["full", "soon", "late", "still"]);
});

test("a listener's address as the browser reaches it", () => {
  const page = { hostname: "broker.example" };
  assert.equal(reachable("ws://0.0.0.0:8083/", page), "ws://broker.example:8083/");
  assert.equal(reachable("wss://[::]:8084/mqtt", page), "wss://broker.example:8084/mqtt");
  assert.equal(reachable("ws://mq.example:8083/", page), "ws://mq.example:8083/");
  assert.equal(reachable("nonsense", page), "nonsense");
});

test("a live topic counts on over nodes and their restarts, within bounds", () => {
  const message = { time: "2027-01-01T00:00:00.000Z", qos: 0, retain: false, payload_bytes: 0, payload_base64: "" };
  const row = (topic: string, at: string, many: number) => ({ topic, node: at, count: many, messages: [message] });
  let topics = addRows(new Map(), [row("t", "a", 10), row("t", "b", 5)], 1);
  topics = addRows(topics, [row("t", "a", 12), row("t", "b", 1)], 2);
  assert.equal(topics.get("t")?.count, 18);
  topics = addRows(topics, Array.from({ length: 100 }, (_, i) => row("t", "a", 13 + i)), 3);
  assert.equal(topics.get("t")?.messages.length, MAX_MESSAGES);
  topics = addRows(topics, Array.from({ length: MAX_TOPICS }, (_, i) => row(`other/${i}`, "a", 1)), 4);
  assert.deepEqual([topics.size, topics.has("t")], [MAX_TOPICS, false]);
});

test("the minutes of all nodes add up, though each counts at a moment of its own", () => {
  const history = (offset: number) => [0, 1].map((i) => node("", { time: 60_000 * i + offset, messages_in_total: 600 * i }));
  const samples = samplesOfDay([{ node: "a", history: history(100) }, { node: "b", history: history(900) }]);
  assert.deepEqual(samples.map((sample) => [sample.time, sample.messagesIn]), [[0, null], [60_000, 20]]);
});

test("rules are shown as YAML in which a client's text stays text", () => {
  const rules = [{ allow: ["publish", "retain"], topics: ["#", 'a": {b'], literal: true }];
  assert.equal(rulesText(rules), 'rules:\n  - {allow: [publish, retain], topics: ["#", "a\\": {b"], literal: true}\n');
  assert.deepEqual([".", "..", "...", "a/b"].map(segment), ["%00.", "%00..", "...", "a%2Fb"]);
});

test("the JSON view changes nothing but white space", () => {
  const sent = String.raw`{"b":8949000000012345678,"2":[1.10,-0,1e400,{},[]],"b":"\u00e4\\","\",:{":null}`;
  assert.equal(asJson(utf8(sent))?.replace(/\s/g, ""), sent);
  const plain = { a: [1, { "b c": " d, " }, []], e: {} };
  assert.equal(asJson(utf8(JSON.stringify(plain, null, "\t"))), JSON.stringify(plain, null, 2));
  assert.ok(asJson(utf8("[".repeat(2000) + "]".repeat(2000)))!.length < 200_000);
});

test("invisible characters are shown by their code", () => {
  assert.equal(visible(asText(utf8("\ufeffa\u202e\u200b\u001b"))!), "‹U+FEFF›a‹U+202E›‹U+200B›‹U+001B›");
  assert.equal(visible("größe\t👩\u200d🔧\n"), "größe\t👩\u200d🔧\n");
});

test("one slow answer delays no refresh, and late data has an age", () => {
  assert.deepEqual([pauseAfter(4000, 5, 1000), pauseAfter(300, 300, 1000), pauseAfter(4000, 4000, 1000)], [1000, 3000, 5000]);
  const polls = [{ answeredAt: 0, everyMs: 30_000, failed: false }, { answeredAt: 10_000, everyMs: 1000, failed: false }];
  assert.deepEqual([overdue(polls, 12_000), overdue(polls, 16_000)], [null, { seconds: 6, failed: false }]);
});

test("downloads are exact, and control neither a terminal nor a spreadsheet", () => {
  const topic = "\u009b2J\u001b\u202e\u{e0041}\\\n";
  assert.match(jsonFile({ topic }), /^[ -~\n]+$/);
  assert.deepEqual(JSON.parse(jsonFile({ topic })), { topic });
  assert.deepEqual(passwordFile([{ name: "süd-1", password: "p" }]), ["csv", "name,password\nsüd-1,p\n"]);
  for (const name of ["=1+1", "+1", "-1", "@a", "a;=1", "a,b", "a\n", '"a']) {
    const [extension, text] = passwordFile([{ name, password: "p" }]);
    assert.deepEqual([extension, JSON.parse(text)], ["json", [{ name, password: "p" }]]);
  }
});

test("plots take plain numbers and the numeric fields of JSON", () => {
  const plotted = (...payloads: string[]) => [...linesOf(payloads.map((payload) => ({
    time: "2027-01-01T00:00:00Z", qos: 0, retain: false, payload_bytes: utf8(payload).length,
    payload_base64: Buffer.from(payload).toString("base64"),
  })))].map(([field, line]) => [field, line.values]);
  assert.deepEqual(plotted("-2.5", "", "on", "1.2.3", "21 °C", "0"), [["value", [0, 21, -2.5]]]);
  assert.deepEqual(plotted('{"a":{"b":[7]},"c":"8","d":null,"iccid":8949000000012345678}'), [["a.b.0", [7]], ["c", [8]]]);
  assert.deepEqual([rangeOf([-3, 4]), rangeOf([5, 5])], [[-3, 4], [4, 6]]);
});

test("a series joins the step that two pages share, and its gaps follow from the usual distance of readings", () => {
  const at = (second: number) => new Date(second * 1000).toISOString();
  const point = (first: number, last: number, count: number, mean: number) =>
    ({ first_at: at(first), last_at: at(last), count, min: mean - 1, max: mean + 1, mean });
  const page = (topic: string, ...points: ReturnType<typeof point>[]) =>
    ({ since: at(0), until: at(600), step_ms: 60_000, messages: 5, topics: [topic], fields: [], points }) as never;
  const joined = withPage(page("b", point(90, 110, 3, 10), point(500, 500, 1, 0)), page("a", point(0, 50, 6, 0), point(60, 60, 1, 20)));
  assert.deepEqual([joined.messages, joined.topics, joined.points.length], [10, ["a", "b"], 3]);
  assert.deepEqual(joined.points[1], { first_at: at(60), last_at: at(110), count: 4, min: 9, max: 21, mean: 12.5 });
  assert.equal(gapOfPoints([point(0, 50, 6, 0), point(500, 500, 1, 0), point(900, 900, 1, 0)]), 30_000);
  assert.equal(gapOfPoints([point(0, 0, 1, 0), point(600, 600, 1, 0), point(1200, 1200, 1, 0), point(9000, 9000, 1, 0)]), 1_800_000);
});

test("recent loss is counted by reason, and old loss is not", () => {
  const at = (time: number, lost_by_reason: Record<string, number>) => overview(time, node("a", { lost_by_reason, uptime_seconds: 999 }));
  const history = [at(0, { disk_full: 9 }), at(1000, { disk_full: 9, queue_full: 4 })].reduce(remember, NO_HISTORY);
  assert.deepEqual(recentLosses(history.samples), [["queue_full", 4]]);
  assert.deepEqual(recentLosses(remember(history, at(200_000, {})).samples), []);
});

const losing = (name: string, lost: number, fields: Partial<NodeOverview> = {}) =>
  node(name, { uptime_seconds: 999, lost_by_reason: { queue_full: lost }, ...fields });
const lossesAfter = (...answers: Overview[]) => recentLosses(answers.reduce(remember, NO_HISTORY).samples);

test("a loss right after a node's oldest sample is recent", () => {
  assert.deepEqual(lossesAfter(overview(5000, losing("a", 5, { history: [losing("a", 1, { time: 3500 })] }))), [["queue_full", 4]]);
});

test("a loss is recent if its node was silent meanwhile, or has just started", () => {
  const silent = { ...overview(1000), silent_nodes: ["a"] };
  assert.deepEqual(lossesAfter(overview(0, losing("a", 1)), silent, overview(2000, losing("a", 5))), [["queue_full", 4]]);
  const young = losing("a", 4, { uptime_seconds: 1 });
  assert.deepEqual(lossesAfter(overview(0, { ...young, history: [] }), overview(1000, young)), [["queue_full", 4]]);
  assert.deepEqual(lossesAfter(overview(0, losing("a", 9)), overview(1000, young)), [["queue_full", 4]]);
});

test("the past is asked for again when a node that was silent about it answers", () => {
  const [a, b] = [losing("a", 0), losing("b", 4)];
  const answers = [
    { ...overview(1000, { ...a, history: [] }), silent_nodes: ["b"] }, { ...overview(2000, a), silent_nodes: ["b"] }, overview(3000, a, b),
    overview(4000, { ...a, history: [] }, { ...b, history: [losing("b", 0, { time: 500 })] }),
  ];
  assert.deepEqual(answers.map((_, i) => lacksPast(answers.slice(0, i + 1).reduce(remember, NO_HISTORY))), [false, false, true, false]);
  assert.deepEqual(lossesAfter(...answers), [["queue_full", 4]]);
});

test("a tenant's topics get their prefix and lose it again, and others stay whole", () => {
  const acme = new TenantScope("acme", "t/acme/");
  const pairs = [["up", "t/acme/up"], ["t/acme/up", "t/acme/t/acme/up"], ["$share/g/up/#", "$share/tenant.g/t/acme/up/#"], ["", ""]];
  for (const [own, whole] of pairs) {
    assert.deepEqual([acme.wholeTopic(own), acme.ownTopic(whole)], [whole, own]);
    assert.deepEqual([WHOLE_CLUSTER.wholeTopic(own), WHOLE_CLUSTER.ownTopic(whole)], [own, whole]);
  }
  for (const outside of ["t/acme2/up", "t/+/up", "$share/g/t/acme/up"]) assert.equal(acme.ownTopic(outside), outside);
  assert.deepEqual([acme.wholeFilter("#"), WHOLE_CLUSTER.wholeFilter("#")], ["t/acme/+/#", "#"]);
  assert.deepEqual(acme.ownMessages(["t/acme/", "t/acme/$x", "t/acme//"].map((topic) => ({ topic }))), [{ topic: "/" }]);
});

test("a quota is exact in a form, and a wrong one is named", () => {
  const [connections, , , bytesASecond] = QUOTAS;
  for (const [value, text] of [[0, ""], [1025, "1025"], [1536 * 1024, "1536KiB"], [2 ** 31, "2GiB"]] as const) {
    assert.deepEqual([quotaText(bytesASecond, value), parseQuota(bytesASecond, text)], [text, value]);
  }
  assert.equal(quotaText(connections, 1024), "1024");
  for (const text of ["-1", "1.5", "1KiB", "1e3", "1 000"]) assert.throws(() => parseQuota(connections, text), /Connections: enter/);
});

test("a device's topics are those with its name as a level", () => {
  assert.equal(forAllDevices("fleet/pump//pump-1", ["pump", ""]), "fleet/+//pump-1");
  assert.deepEqual(filtersInStream(["fleet/+/up", "log/#", "other"], ["pump"]), ["fleet/pump/up", "log/pump/#", "log/+/pump/#"]);
  assert.deepEqual(filtersInStream(["tenants/+/+/up", "fleet/+/up"], ["pump"], "tenants/acme/"), ["tenants/acme/pump/up"]);
  assert.deepEqual(filtersOfDevice(["pump", "pump", "a/b", "#", "$SYS", ""]), ["pump/#", "+/pump/#", "+/+/pump/#"]);
  assert.equal(commandTopic(["all/config", "down/pump/#", "fleet/pump/commands"], ["pump"]), "fleet/pump/commands");
  assert.equal(commandTopic(["all/config", "down/pump/#"], ["pump"]), "down/pump/");
  assert.equal(commandTopic(["all/config"], ["pump"]), "");
});

test("only an earlier birth names an alias", () => {
  const json = '{"group":"g","event":"NDATA","metrics":[{"name":null,"alias":0,"type":null,"value":-6,'
    + '"number":-6,"historical":false}]}';
  const message = { time: "2027-01-01T00:00:01.000Z", decoded: { format: "f", json, error: null, warning: null } };
  const metrics = [{ name: "count", alias: 0, type: "UInt64", value: 0, number: 0 }];
  const shown = (time: string) => metricsOf(message, { time, metrics })?.map(({ name, value }) => [name, value]);
  assert.deepEqual(shown("2027-01-01T00:00:00.000Z"), [["count", "18446744073709551610"]]);
  assert.deepEqual(shown("2027-01-01T00:00:02.000Z"), [[null, -6]]);
  assert.equal(birthTopicOf("spBv1.0/g/NDATA/n"), "$sparkplug/certificates/spBv1.0/g/NBIRTH/n");
  assert.equal(birthTopicOf("spBv1.0/STATE/host"), null);
});

test("the node's messages become sentences that name pages", () => {
  for (const [message, shown] of [
    ["line:2:30: did you mean topics?\nline:4:1: no name", "Line 2, column 30: did you mean topics?\nLine 4, column 1: no name."],
    ["ack_deadline: got 'soon'", "In ack_deadline: got 'soon'."],
    ["connectors 'hot': select: line 1, column 8: no such column: t", "In the SQL, line 1, column 8: no such column: t."],
    ["sql, table: exactly one of them is needed", "Give either sql or table."],
    ["streams/log holds 1 message, which would be lost; use --force", "The definition streams/log holds 1 message, which would be lost."],
    ["there is no such tenant; see `skeinmqctl tenants add`", "There is no such tenant; add it under Tenants."],
    ["To see the last error, run: skeinmqctl connectors show crm", "To see the last error, open its page."],
    ["run `skeinmqctl cluster finalize`", "Run `skeinmqctl cluster finalize`."],
  ] as const) assert.equal(sentences(message), shown);
});
