// Binary payloads in the live view and among retained messages: against one real node.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { Broker, mqtt, TOKEN } from "./broker.mjs";
import { LAPTOP, startBrowser, until, Visit } from "./browser.mjs";

const SPARKPLUG = JSON.parse(readFileSync(new URL("../integration/sparkplug_payloads.json", import.meta.url), "utf8"));
const broker = new Broker([
  "formats:",
  "  - {name: reading, topics: [fleet/+/telemetry], type: protobuf,",
  "     proto: 'syntax = \"proto3\"; message Reading { float temperature = 1; uint64 serial = 2; }'}",
  "  - {name: sparkplug, topics: [spBv1.0/#, $sparkplug/certificates/#], type: sparkplug}",
]);
let browser;
let device;

before(async () => {
  await broker.ready();
  browser = await startBrowser();
  device = await mqtt.connectAsync(`mqtt://127.0.0.1:${broker.port(0)}`, { protocolVersion: 5, reconnectPeriod: 0 });
});
after(async () => {
  device?.end(true);
  await browser?.close();
  await broker.stop();
});

const publish = (topic, hex, retain = false) => device.publishAsync(topic, Buffer.from(hex, "hex"), { qos: 1, retain });

async function watch(topic, hex) {
  const visit = await Visit.open(browser, broker.url, { hash: `#/live?filter=${topic}`, viewport: LAPTOP });
  visit.expect(/401/);
  await visit.title("Sign in");
  await visit.page.getByLabel("Token").fill(TOKEN);
  await visit.page.getByLabel("Token").press("Enter");
  const leaf = visit.page.getByRole("button", { name: topic.split("/").pop() }).first();
  await until(async () => {
    await publish(topic, hex);
    return leaf.isVisible();
  }, "the message shows");
  await leaf.click();
  return visit;
}

test("a Protobuf payload shows as JSON with all its digits, as bytes, or with its fault", async () => {
  const visit = await watch("fleet/a/telemetry", "0d0000ac4110ffffffffffffffffff01");
  const payload = visit.page.getByLabel("Payload", { exact: true });
  assert.equal(await payload.textContent(), '{\n  "temperature": 21.5,\n  "serial": 18446744073709551615\n}');
  await visit.text("Decoded by the format reading.");
  await visit.page.getByRole("button", { name: "Hex" }).click();
  await until(async () => (await payload.textContent()).includes("0d 00 00 ac 41"), "the bytes show");
  await publish("fleet/a/telemetry", "0d00");
  await visit.text("at byte 1, the data ends");
  assert.deepEqual([await visit.findings(), await visit.overflow()], [[], 0]);
});

test("a retained birth gives Sparkplug's aliases their names and signs", async () => {
  await publish("$sparkplug/certificates/spBv1.0/plant/DBIRTH/edge-1/press", SPARKPLUG.birth, true);
  const visit = await watch("spBv1.0/plant/DDATA/edge-1/press", SPARKPLUG.data);
  await visit.page.getByRole("row", { name: "offset Int16 -5" }).waitFor();
  await visit.page.getByRole("row", { name: "temperature Float 85.5" }).waitFor();
  await visit.pictures("sparkplug");
  assert.deepEqual([await visit.findings(), await visit.overflow()], [[], 0]);
});
