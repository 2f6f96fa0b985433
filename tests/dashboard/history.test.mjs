// A device's page lists and plots its past: against one real node.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Broker, mqtt, TOKEN } from "./broker.mjs";
import { LAPTOP, startBrowser, until, Visit } from "./browser.mjs";

const broker = new Broker(["streams: [{name: readings, from: [fleet/+/telemetry], max_bytes: 16MiB}]"]);
const devices = [];
let browser;

before(async () => {
  await broker.ready();
  browser = await startBrowser();
  for (const clientId of ["pump", "valve", "silent"]) {
    devices.push(await mqtt.connectAsync(`mqtt://127.0.0.1:${broker.port(0)}`, { clientId, protocolVersion: 5, reconnectPeriod: 0 }));
  }
});
after(async () => {
  for (const device of devices) device.end(true);
  await browser?.close();
  await broker.stop();
});

async function open(clientId) {
  const visit = await Visit.open(browser, broker.url, { hash: `#/clients/${clientId}`, viewport: LAPTOP });
  visit.expect(/401/);
  await visit.title("Sign in");
  await visit.page.getByLabel("Token").fill(TOKEN);
  await visit.page.getByLabel("Token").press("Enter");
  return [visit, visit.page.getByRole("region", { name: "History" })];
}

test("a device's page lists its own past, the newest first, and plots it", async () => {
  for (let number = 0; number < 60; number += 1) {
    await devices[0].publishAsync("fleet/pump/telemetry", JSON.stringify({ celsius: 100 + number }), { qos: 1 });
    await devices[1].publishAsync("fleet/valve/telemetry", JSON.stringify({ open: number }), { qos: 1 });
  }
  const [visit, history] = await open("pump");
  await history.getByText("60 messages, since").waitFor();
  const rows = history.getByText('{"celsius":');
  assert.equal(await rows.count(), 20);
  assert.match(await rows.first().textContent(), /"celsius":159/);
  await history.getByRole("img", { name: /celsius/ }).waitFor();
  assert.doesNotMatch(await history.textContent(), /valve/);
  await visit.pictures("history");
  await history.getByRole("button", { name: "Show more" }).click();
  await until(async () => (await rows.count()) === 60, "all messages show");
  assert.deepEqual([await visit.findings(), await visit.overflow()], [[], 0]);
});

test("the page of a device without a past says so", async () => {
  const [, history] = await open("silent");
  await history.getByText("No stream has a topic").waitFor();
});
