// Connectors from New to Delete, through the dashboard of a real node, against a real PostgreSQL, Kafka, InfluxDB and mosquitto.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { mqtt } from "./broker.mjs";
import { until } from "./browser.mjs";
import { looksRight, oneNode, press } from "./one_node.mjs";
import { startServers } from "./servers.mjs";

const { postgres, kafka, influx, mosquitto, stop } = await startServers();

const secrets = mkdtempSync(join(tmpdir(), "skeinmq-secrets-"));
const passwords = { db: postgres.password, kafka: kafka.password, office: mosquitto.password, outdated: "last year's" };
for (const [name, password] of Object.entries(passwords)) writeFileSync(join(secrets, name), password);

// Each target NAME has a twin NAME-outdated, whose password is wrong.
const withTwin = (name, fieldsWith) =>
  [{ name, ...fieldsWith(`\${secret:${name}}`) }, { name: `${name}-outdated`, ...fieldsWith("${secret:outdated}") }];
const SASL = { "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "mq" };
const TARGETS = [
  ...withTwin("db", (password) => ({ type: "postgres", url: postgres.url, password })),
  ...withTwin("kafka", (password) => ({ type: "kafka", brokers: [kafka.broker], properties: { ...SASL, "sasl.password": password } })),
  ...withTwin("office", (password) => ({ type: "mqtt", url: mosquitto.url, username: "mq", password })),
  { name: "influx", type: "http", url: influx.url },
];

const { device, open, publish, put, read, stored } = oneNode([`secrets_dir: ${secrets}`, `targets: ${JSON.stringify(TARGETS)}`]);
after(async () => {
  await stop();
  rmSync(secrets, { recursive: true });
});

const dialogOf = (visit) => visit.page.getByRole("dialog");
const closed = (visit) => dialogOf(visit).waitFor({ state: "hidden" });
const factOf = (visit, name) => visit.page.locator(".facts > div", { has: visit.page.getByText(name, { exact: true }) }).locator("dd");
const shows = (visit, name, value) => factOf(visit, name).filter({ hasText: new RegExp(`^${value}\\b`) }).waitFor();
const complains = (visit, sentences) => visit.page.getByRole("status").filter({ hasText: sentences }).waitFor();

async function fill(visit, fields) {
  for (const [label, value] of Object.entries(fields)) {
    const field = dialogOf(visit).getByLabel(label, { exact: true });
    await (await field.evaluate((each) => each.tagName === "SELECT") ? field.selectOption(value) : field.fill(value));
  }
}

// Returns a visit of the new connector's page.
async function create(fields) {
  const visit = await open("#/connectors");
  visit.expect(/404/); // the page's last poll may follow the deletion
  await press(visit, "New connector");
  await fill(visit, fields);
  await looksRight(visit, `connector-form-${fields.Name}`);
  await visit.complete({}, "Save");
  await visit.title(fields.Name);
  return visit;
}

async function edit(visit, fields) {
  await press(visit, "Edit");
  await fill(visit, fields);
  await visit.complete({}, "Save");
  await closed(visit);
}

// Waiting messages follow a connector to another target only if the operator agrees.
async function retarget(visit, target) {
  visit.expect(/409/);
  await press(visit, "Edit");
  await fill(visit, { Target: target });
  await visit.complete({}, "Save");
  await dialogOf(visit).getByText("holds 1 message or dead letter, which would follow the change.").waitFor();
  await dialogOf(visit).getByLabel("Save it anyway").check();
  await visit.complete({}, "Save");
  await closed(visit);
}

async function trial(visit, name, fields, outcome) {
  await visit.submit("Try a message", fields, "Try");
  await dialogOf(visit).getByText(outcome).waitFor();
  await looksRight(visit, `connector-trial-${name}`);
  await visit.page.keyboard.press("Escape");
  await closed(visit);
}

async function deleteWith(visit, name, backlog) {
  await press(visit, "Delete");
  await dialogOf(visit).getByText(`It holds ${backlog}, which would be lost.`).waitFor();
  await looksRight(visit, `connector-delete-${name}`);
  await dialogOf(visit).getByLabel("Delete it anyway").check();
  await visit.complete({}, "Delete");
  await visit.text(`Deleted ${name}.`);
  await visit.title("Connectors");
  await visit.page.getByText("Loading…").waitFor({ state: "hidden" });
  await visit.page.getByRole("link", { name, exact: true }).waitFor({ state: "hidden" });
  await visit.close();
}

function received(client) {
  const messages = [];
  client.on("message", (topic, payload) => messages.push(`${topic} ${payload}`));
  return messages;
}

async function arrive(look, wanted) {
  await until(async () => (await look()).length >= wanted.length, `${JSON.stringify(wanted)} arrives`);
  assert.deepEqual(await look(), wanted);
}

// A message that has arrived but is not acknowledged would be sent again after an edit, and still wait after a stop.
const drained = (name) => until(async () => (await read(`connectors/${name}`)).queued_messages === 0, `${name} has an empty queue`);

test("PostgreSQL: a wrong password, a wrong table, a trial, rows, a dead letter and a stopped server", async () => {
  await postgres.call("ask", "CREATE TABLE readings (device text, celsius float8 NOT NULL); GRANT ALL ON readings TO mq");
  const rows = () => postgres.call("ask", "SELECT * FROM readings ORDER BY celsius");
  const into = (table) => `INSERT INTO ${table}\nSELECT level[2], (payload->>'t')::float8 FROM messages`;
  const visit = await create({ Name: "readings", Target: "db-outdated", "Messages on": "hall/+", Statement: into("raedings") });
  await publish("hall/oven", '{"t": 1}');
  await complains(visit, /cannot work until this is corrected: password authentication failed for user "mq" \(SQLSTATE 28P01\)\./);
  await looksRight(visit, "connector-failing");
  await retarget(visit, "db");
  await complains(visit, /corrected: relation "raedings" does not exist.*\. 1 message waits\.$/);
  await trial(visit, "wrong-table", {}, /^The connector would fail: relation "raedings" does not exist.*\.$/);

  await edit(visit, { Statement: into("readings") });
  await arrive(rows, [["oven", 1]]);
  await shows(visit, "Rows", 1);
  await trial(visit, "rows", { Payload: '{"t": 99}' }, "The statement wrote 1 row, and was rolled back.");
  await trial(visit, "dead", { Payload: "{}" }, /^It would be a dead letter: null value .*violates not-null constraint.*\.$/);
  await publish("hall/door", "{}");
  await publish("hall/kiln", '{"t": 2}');
  await arrive(rows, [["oven", 1], ["kiln", 2]]);
  await visit.page.getByRole("button", { name: /^hall\/door.*violates not-null constraint/ }).waitFor();
  await looksRight(visit, "connector-postgres");
  assert.ok(!(await visit.page.content()).includes(postgres.password));

  await drained("readings");
  await postgres.call("end");
  for (const t of [3, 4]) await publish("hall/oven", `{"t": ${t}}`);
  await complains(visit, /^The connector cannot deliver now, and keeps trying: .*refused.*\. 2 messages wait\.$/);
  await deleteWith(visit, "readings", "2 messages and 1 dead letter");
});

test("InfluxDB: a missing database, a trial, points, a changed line and a stopped server", async () => {
  const points = async () => (await influx.call("ask", "SELECT * FROM /.*/", "fleet")).map(({ time, ...point }) => point);
  const lineOf = (field) => `readings,device=\${topic[2]|tag} ${field}=\${payload.t|number} \${time_ns}`;
  const visit = await create({ Name: "points", Target: "influx", "Messages on": "yard/+", Format: "lines", Payload: lineOf("celsius") });
  await trial(visit, "line", { Topic: "yard/gate 7", Payload: '{"t": 21.5}' }, /^readings,device=gate\\ 7 celsius=21\.5 \d+\s*$/);
  await trial(visit, "no-number", { Payload: '{"t": "warm"}' }, "It would be a dead letter: ${payload.t} is not a number.");
  await publish("yard/gate", '{"t": 1}');
  await complains(visit, /corrected: the server knows no such path or database \(HTTP 404\)\. 1 message waits\.$/);
  await influx.call("ask", "CREATE DATABASE fleet");
  await arrive(points, [{ device: "gate", celsius: 1 }]);
  await shows(visit, "Sent", 1);

  await edit(visit, { Payload: lineOf("kelvin") });
  await publish("yard/gate", '{"t": 275}');
  await arrive(points, [{ device: "gate", celsius: 1, kelvin: null }, { device: "gate", celsius: null, kelvin: 275 }]);

  await drained("points");
  await influx.call("end");
  for (const t of [2, 3, 4]) await publish("yard/gate", `{"t": ${t}}`);
  await complains(visit, /keeps trying: .*onnect.*\. 3 messages wait\.$/);
  await visit.go("#/connectors", "Connectors");
  await visit.page.getByRole("row", { name: /^points http retrying/ }).waitFor();
  await looksRight(visit, "connectors");
  await visit.page.getByRole("link", { name: "points" }).click();
  await deleteWith(visit, "points", "3 messages");
});

test("a bridge: a wrong password, messages both ways, a new pattern and a stopped broker", async (t) => {
  const office = await mqtt.connectAsync(mosquitto.url, { username: "mq", password: mosquitto.password, reconnectPeriod: 0 });
  t.after(() => office.end(true));
  await office.subscribeAsync("plant7/up/#", { qos: 1 });
  const [there, here] = [received(office), received(await device("pump", "down/#"))];
  const visit = await create({ Name: "uplink", Target: "office-outdated", "Client id": "plant7", Pattern: 'up/# out 1 "" plant7/' });
  await publish("up/1", "first");
  await complains(visit, /corrected: CONNECT is refused: Not authorized\. 1 message waits\.$/);
  assert.ok(!(await visit.buttons()).includes("Try a message"));
  await retarget(visit, "office");
  await arrive(() => there, ["plant7/up/1 first"]);
  await drained("uplink");

  await office.publishAsync("plant7/down/1", "stop", { qos: 1, retain: true });
  await press(visit, "Edit");
  await press(visit, "Add a pattern");
  await visit.complete({ "Pattern (2)": 'down/# in 1 "" plant7/' }, "Save");
  await arrive(() => here, ["down/1 stop"]);
  await shows(visit, "Received", 1);
  await publish("up/2", "second");
  await arrive(() => there, ["plant7/up/1 first", "plant7/up/2 second"]);
  await drained("uplink");
  await looksRight(visit, "connector-bridge");

  await office.endAsync();
  await mosquitto.call("end");
  for (const number of [3, 4]) await publish(`up/${number}`);
  await complains(visit, /keeps trying: .*refused.*\. 2 messages wait\.$/);
  await deleteWith(visit, "uplink", "2 messages");
});

test("from Kafka: a wrong password, records as messages, a changed topic and a dead letter", async () => {
  await kafka.call("create", "commands");
  const here = received(await device("valve", "valves/#"));
  const visit = await create({
    Name: "commands", Target: "kafka-outdated", Direction: "from Kafka", "Kafka topic": "commands", "Consumer group": "plant7",
    "Publish to": "valves/${key}",
  });
  await complains(visit, /corrected: .*Invalid username or password.*\.$/);
  await shows(visit, "Received", 0);
  await shows(visit, "Type", "kafka_consumer");
  assert.doesNotMatch(await visit.page.locator("main").innerText(), /Sent|Queue|Waiting messages/);
  await press(visit, "Pause");
  await dialogOf(visit).getByText("Records wait in Kafka").waitFor();
  await visit.complete({}, "Cancel");
  await edit(visit, { Target: "kafka" });
  await kafka.call("produce", "commands", "7", '{"do":"open"}');
  await arrive(() => here, ['valves/7 {"do":"open"}']);
  await shows(visit, "Received", 1);

  await edit(visit, { "Publish to": "valves/${key}/${payload.do}" });
  await kafka.call("produce", "commands", "7", '{"do":"close"}');
  await until(() => here.includes('valves/7/close {"do":"close"}'), "the message has the new topic");
  await kafka.call("produce", "commands", "8", "{}");
  await visit.page.getByRole("button", { name: /has no \$\{payload\.do\}/ }).waitFor();
  await looksRight(visit, "connector-from-kafka");
  await deleteWith(visit, "commands", "1 dead letter");
});

test("an edit keeps the settings that the form does not show, and an empty key", async () => {
  const fields = { target: "kafka", from: ["bare/+"], topic: "bare", key: "", headers: { unit: "C" }, window: 7 };
  await put("definitions/connectors/bare", fields);
  const visit = await open("#/connectors/bare");
  await edit(visit, { "Messages on": "bare/#" });
  await factOf(visit, "Topics").getByText("bare/#").waitFor();
  assert.deepEqual((await stored("bare")).fields, { ...fields, name: "bare", type: "kafka", from: ["bare/#"] });
  await visit.close();
});

test("the form does not undo what another operator has saved", async () => {
  const fields = { target: "kafka", from: ["shared/+"], topic: "shared" };
  await put("definitions/connectors/shared", fields);
  const visit = await open("#/connectors/shared");
  visit.expect(/412/);
  await press(visit, "Edit");
  await put("definitions/connectors/shared", { ...fields, from: ["theirs/+"] });
  await factOf(visit, "Topics").getByText("theirs/+").waitFor();
  await visit.complete({ "Kafka topic": "mine" }, "Save");
  await dialogOf(visit).getByText("Somebody else has changed it").waitFor();
  await visit.close();
});

test("a stream offers no replay into a connector that only receives", async () => {
  await put("definitions/streams/past", { from: ["past/#"], max_bytes: "16MiB" });
  await put("definitions/connectors/sink", { target: "kafka", from: ["past/none"], topic: "past" });
  await put("definitions/connectors/source", { target: "kafka", type: "kafka_consumer", from: ["past"], group: "past", topic: "past" });
  await publish("past/1");
  const visit = await open("#/streams/past");
  await press(visit, "Replay");
  const into = dialogOf(visit).getByLabel("Into");
  await into.selectOption("connector sink");
  assert.doesNotMatch(await into.innerText(), /source/);
  await visit.close();
});

// The last test with Kafka, which is slow to start again.
test("to Kafka: a wrong password, a missing topic, records and a stopped broker", async () => {
  await kafka.call("create", "telemetry");
  const records = () => kafka.call("texts", "telemetry");
  const visit = await create({ Name: "records", Target: "kafka-outdated", "Messages on": "line/+", "Kafka topic": "telemtry" });
  await publish("line/1", "first");
  await complains(visit, /corrected: .*Invalid username or password.*\. 1 message waits\.$/);
  await retarget(visit, "kafka");
  await complains(visit, /corrected: topic telemtry: .*\. 1 message waits\.$/);
  await edit(visit, { "Kafka topic": "telemetry", Key: "${topic[2]}" });
  await arrive(records, ["1 first"]);
  await shows(visit, "Sent", 1);
  assert.equal(await factOf(visit, "Received").count(), 0);
  await looksRight(visit, "connector-to-kafka");

  await drained("records");
  await kafka.call("end");
  for (const number of [2, 3]) await publish(`line/${number}`);
  await complains(visit, /keeps trying: .*\. 2 messages wait\.$/);
  await deleteWith(visit, "records", "2 messages");
});
