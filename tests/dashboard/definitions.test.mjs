// From a live message to a saved alarm, the form of a queue, and the editor: against three real nodes.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { mqtt } from "./broker.mjs";
import { LAPTOP, PHONE, startBrowser, until, Visit } from "./browser.mjs";
import { Cluster } from "./cluster.mjs";

const cluster = new Cluster();
const clients = [];
let browser;

before(async () => {
  await cluster.start();
  browser = await startBrowser();
});
after(async () => {
  for (const client of clients) client.end(true);
  await browser?.close();
  await cluster.stop();
});

async function joined(node, clientId) {
  const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${cluster.ports[node]}`, { clientId, protocolVersion: 5, reconnectPeriod: 0 });
  clients.push(client);
  return client;
}

const press = (visit, name) => visit.page.getByRole("button", { name, exact: true }).first().click();
const stored = async (name) => (await cluster.ask("definitions")).definitions.find((each) => each.name === name);

async function looksRight(visit, name) {
  await visit.pictures(name);
  assert.deepEqual([await visit.findings(), await visit.overflow()], [[], 0]);
}

test("a live message becomes an alarm that fires on every node, and its threshold changes", async () => {
  const sensors = await Promise.all([0, 1, 2].map((node) => joined(node, `sensor-${node}`)));
  const pager = await joined(2, "pager");
  const alarms = [];
  pager.on("message", (topic, payload) => alarms.push(`${topic} ${payload}`));
  await pager.subscribeAsync("alarms/#", { qos: 1 });
  const report = (node, t, retain = false) =>
    sensors[node].publishAsync(`fleet/sensor-${node}/telemetry`, `{"temperature":${t}}`, { qos: 1, retain });

  const visit = await Visit.open(browser, cluster.url, { hash: "#/live?filter=fleet/%23", viewport: LAPTOP });
  const topic = visit.page.getByRole("button", { name: "telemetry" });
  await until(async () => {
    await report(1, 85);
    return topic.isVisible();
  }, "the message shows");
  await topic.click();
  await visit.page.getByRole("link", { name: "Try SQL" }).click();
  await press(visit, "Run");
  await until(async () => {
    await report(1, 85);
    return visit.page.getByRole("link", { name: "alarms/sensor-1" }).isVisible();
  }, "the trial has a row");
  await visit.submit("Save", { Name: "hot" });
  await visit.text("Saved hot.");
  await Promise.all([0, 1, 2].map((node) => report(node, 86)));
  await until(() => alarms.length === 3, "three alarms");
  assert.deepEqual(alarms.splice(0).sort(), [0, 1, 2].map((node) => `alarms/sensor-${node} {"temperature":86}`));

  await visit.go("#/definitions", "Definitions");
  await visit.page.getByRole("link", { name: "Try SQL" }).click();
  const statement = visit.page.getByLabel("Statement");
  await statement.fill((await statement.inputValue()).replace("80", "90"));
  await press(visit, "Save");
  await looksRight(visit, "save-rule");
  await visit.page.getByRole("dialog").getByRole("button", { name: "Save" }).click();
  await visit.page.getByRole("dialog").waitFor({ state: "hidden" });
  await report(0, 86);
  await report(0, 91);
  await until(() => alarms.length > 0, "an alarm");
  assert.deepEqual(alarms, ['alarms/sensor-0 {"temperature":91}']);
  for (const [temperature, retained] of [[95, 1], [20, 0]]) {
    await report(0, temperature, true);
    await until(async () => (await cluster.ask("retained?filter=alarms/%23")).messages.length === retained, `${retained} retained alarms`);
  }
  assert.ok(clients.every((client) => client.connected));
  await visit.close();
});

test("a queue is a form, which names a wrong value", async () => {
  const visit = await Visit.open(browser, cluster.url, { hash: "#/queues", viewport: LAPTOP });
  visit.expect(/400/);
  const fill = async (button, fields) => {
    await press(visit, button);
    await visit.page.getByText("Retries and limits").click();
    for (const [label, value] of Object.entries(fields)) await visit.page.getByRole("dialog").getByLabel(label).fill(value);
    await press(visit, "Save");
  };
  await fill("New queue", { Name: "welds", "Jobs are the messages on": "welds/+", "Ack deadline": "soon" });
  await visit.text("ack_deadline");
  await looksRight(visit, "queue-form");
  await visit.page.getByLabel("Ack deadline").fill("5m");
  await press(visit, "Save");
  await visit.text("Saved welds.");
  await (await joined(1, "robot")).publishAsync("welds/1", "part", { qos: 0 });
  await until(async () => (await cluster.ask("queues/welds")).waiting === 1, "the job waits");
  await visit.page.getByRole("link", { name: "welds" }).click();
  await fill("Edit", { "Unacknowledged jobs of one worker": "3" });
  await until(async () => (await stored("welds")).fields.window === 3, "the window is stored");
  assert.equal((await stored("welds")).fields.ack_deadline, "5m");
  await visit.page.reload(); // so that the form begins with the newest revision
  await visit.text("yes, and sends them with QoS 1");

  await press(visit, "Edit");
  await visit.page.getByLabel("Keep QoS 0 jobs").uncheck();
  await press(visit, "Save");
  await until(async () => !(await cluster.ask("queues/welds")).settings.upgrade_qos0, "the queue no longer keeps them");
  const welder = await joined(2, "welder");
  await until(async () => {
    await welder.publishAsync("welds/2", "part", { qos: 0 });
    return (await cluster.ask("queues/welds")).dropped > 0;
  }, "a job is dropped");
  await visit.text("that no worker could take at once");
  await looksRight(visit, "queue-qos0");
  await visit.close();
});

test("a rule's page shows when its messages are due, and withdraws one", async () => {
  const rule = { type: "republish", from: ["later/+"], delay: "8h", select: "SELECT 'now' AS topic FROM messages", publish_to: ["now"] };
  assert.ok((await fetch(`${cluster.url}/api/v1/definitions/connectors/later`, { method: "PUT", body: JSON.stringify(rule) })).ok);
  await until(async () => (await cluster.ask("connectors/later")).state === "running", "the rule runs");
  const planner = await joined(0, "planner");
  for (let number = 1; number <= 22; number += 1) await planner.publishAsync(`later/${number}`, "reboot", { qos: 1 });
  const visit = await Visit.open(browser, cluster.url, { hash: "#/connectors/later", viewport: LAPTOP });
  await visit.text("Next due");
  await press(visit, "Next");
  await visit.page.getByRole("button", { name: /^later\/22 .* due / }).click();
  await looksRight(visit, "rule-delay");
  await visit.submit("Withdraw");
  await visit.text("The message is withdrawn.");
  const { messages } = await cluster.ask("connectors/later/queue?limit=100");
  assert.deepEqual([messages.length, messages.at(-1).topic], [21, "later/21"]);
  await visit.close();
});

test("the editor names the line of a mistake, and applies what it has shown", async () => {
  const visit = await Visit.open(browser, cluster.url, { hash: "#/definitions", viewport: LAPTOP });
  visit.expect(/400/);
  await visit.submit("Add definitions", { YAML: "stamps:\n  - name: who\n    topcs: [fleet/#]" }, "Show changes");
  await visit.text("Line 3, column");
  await visit.page.getByLabel("YAML").fill("stamps:\n  - name: who\n    topics: [fleet/#]");
  await press(visit, "Show changes");
  await visit.text("create stamps/who");
  assert.equal(await stored("who"), undefined);
  await looksRight(visit, "definitions-editor");
  await press(visit, "Apply");
  await visit.text("Applied 1 change.");
  const row = visit.page.getByRole("row", { name: /^who/ });
  await row.getByRole("button", { name: "Pause" }).first().click();
  await visit.page.getByRole("dialog").getByRole("button", { name: "Pause" }).click();
  await row.getByText("paused", { exact: true }).waitFor();
  await looksRight(visit, "definitions");
  await visit.page.setViewportSize(PHONE);
  await looksRight(visit, "definitions-phone");
  await row.getByRole("button", { name: "Delete" }).first().click();
  await visit.page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await row.waitFor({ state: "hidden" });
  await visit.close();
});

test("the overview names a key in which the nodes differ", async () => {
  const file = join(cluster.folder, "mq-2.yaml");
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, "utf8")), presence: { events: true } }));
  cluster.nodes[2].child.kill("SIGHUP");
  const visit = await Visit.open(browser, cluster.url, { viewport: LAPTOP });
  await visit.text("The nodes differ in presence.events: mq-0, mq-1 against mq-2.");
  await visit.close();
});
