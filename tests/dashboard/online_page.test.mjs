// The web page and the rule of docs/presence.md, as they are printed there: against a real node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { Broker, mqtt } from "./broker.mjs";
import { startBrowser, until } from "./browser.mjs";

const MANUAL = readFileSync(new URL("../../docs/presence.md", import.meta.url), "utf8");
const [, RULE] = MANUAL.match(/```yaml\n(connectors:\n {2}- name: online\n {4}type: republish\n.*?)```/s);
const [, PAGE] = MANUAL.match(/```html\n(.*?)```/s);

const broker = new Broker(["presence: {events: true}"]);
const site = createServer((_, response) => {
  const page = PAGE.replace("8083", broker.port(1)).replace(/username: .*\)(?= \})/, ""); // this listener has no logins
  response.writeHead(200, { "Content-Type": "text/html" }).end(page);
});
const devices = [];
let browser;

before(async () => {
  await once(site.listen(0, "127.0.0.1"), "listening");
  await broker.ready();
  browser = await startBrowser();
});
after(async () => {
  for (const each of devices) each.end(true);
  await browser?.close();
  site.close();
  await broker.stop();
});

async function connect(clientId) {
  devices.push(await mqtt.connectAsync(`mqtt://127.0.0.1:${broker.port(0)}`, { clientId, reconnectPeriod: 0 }));
  return devices.at(-1);
}

async function openPage() {
  const page = await browser.newPage();
  const script = join(process.env.DASHBOARD_MODULES, "mqtt/dist/mqtt.min.js");
  await page.route("https://unpkg.com/**", (route) => route.fulfill({ path: script }));
  await page.goto(`http://127.0.0.1:${site.address().port}/`);
  return page;
}

test("a page that is opened late shows who is online, and follows", async () => {
  const answer = await broker.ask("definition-changes", "POST", JSON.stringify({ document: RULE }));
  assert.ok(answer.ok, await answer.text());
  await until(async () => (await (await broker.ask("connectors/online")).json()).state === "running", "the rule runs");
  const leaves = await connect("sensor-1");
  await connect("sensor-2");
  const page = await openPage();
  const shown = async () => (await page.getByRole("listitem").filter({ hasText: "sensor-" }).allTextContents()).sort().join();
  await until(async () => (await shown()) === "sensor-1,sensor-2", "both are shown");
  await leaves.endAsync();
  await connect("sensor-3");
  await until(async () => (await shown()) === "sensor-2,sensor-3", "the list follows");
});
