// Devices that log in and stay connected, and still do not work, on three real nodes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { LAPTOP, startBrowser, until, Visit } from "./browser.mjs";
import { Cluster } from "./cluster.mjs";
import { DURABLE, FaultyFleet, passwordOf } from "./faulty_fleet.mjs";

const webhook = createServer((_, answer) => answer.end()).listen(0, "127.0.0.1").unref();
await once(webhook, "listening");

const SETTINGS = {
  authentication: [{ name: "fleet", type: "builtin" }],
  tenants: { list: [{ name: "acme", publish_rate: 1 }] },
  receipts: [{ name: "commands", topics: ["fleet/+/commands"] }],
  queues: [{ name: "jobs", from: "job" }],
  connectors: [
    {
      name: "alarms", type: "republish", from: ["fleet/+/telemetry"], publish_to: ["alarm"],
      select: "SELECT 'alarm' AS topic FROM messages WHERE number('celsius') > 80",
    },
    { name: "crm", type: "http", from: ["orders"], url: `http://127.0.0.1:${webhook.address().port}` },
  ],
};

const cluster = new Cluster();
const fleet = new FaultyFleet(cluster);
let browser;

const FAULTS = [
  {
    name: "sensor", says: /3 of its messages became dead letters \(rule alarms.*JSON/,
    async cause(name) {
      const client = await fleet.join(name);
      for (let i = 0; i < 3; i += 1) await client.publishAsync(`fleet/${name}/telemetry`, '{"celsius": nan}', { qos: 1 });
    },
  },
  {
    name: "worker", says: /gets no jobs.*QoS/,
    cause: async (name) => (await fleet.connect(name)).subscribeAsync("$queue/jobs", { qos: 0 }),
  },
  {
    name: "pump", tenant: "acme", says: /throttled.*its tenant: publish_rate is 1 a second/,
    async cause(name) {
      const client = await fleet.connect(name, { username: `acme:${name}` });
      for (let i = 0; i < 20; i += 1) client.publish("up", "1");
    },
  },
  {
    name: "valve", says: /1 message for it expired before delivery \(topic 'fleet\/valve\/commands'\)/,
    async cause(name) {
      const client = await fleet.join(name, DURABLE);
      await fleet.command(name, 1);
      await until(async () => (await cluster.ask(`clients/${name}`)).commands?.length === 1, "the command is acknowledged");
      await client.endAsync();
      await until(async () => !(await cluster.ask(`clients/${name}`)).connected, "the device is offline");
      const backend = await fleet.connect("backend");
      await backend.publishAsync(`fleet/${name}/commands`, "close", { qos: 1, properties: { messageExpiryInterval: 1 } });
      const expiry = Date.now() + 1_100;
      await until(() => Date.now() > expiry, "the command has expired");
      await fleet.connect(name, DURABLE);
    },
  },
];

before(async () => {
  await cluster.start(SETTINGS, { authentication: ["fleet"] });
  await fleet.usersAreKnown();
  for (const { name, tenant } of [...FAULTS, { name: "backend" }, { name: "silent" }]) {
    await cluster.ask("users", { name, tenant, password: passwordOf(name), superuser: true });
  }
  await fleet.usersAreKnown();
  await until(async () => (await cluster.ask("connectors")).connectors.every(({ state }) => state === "running"), "the rule runs");
  browser = await startBrowser();
});
after(async () => {
  fleet.stop();
  await browser?.close();
  await cluster.stop();
});

const open = (hash) => Visit.open(browser, cluster.url, { hash, viewport: LAPTOP });

test("dead letters, an idle worker, throttling and expiry are explained within three clicks", async () => {
  for (const { name, cause } of FAULTS) await cause(name);
  const visit = await open("");
  const { page } = visit;
  for (const { name, says } of FAULTS) {
    await page.getByRole("link", { name: "Overview" }).click();
    await page.getByRole("link", { name: `${FAULTS.length} clients have problems` }).click();
    await page.getByRole("link", { name }).click();
    await page.getByRole("list", { name: "What is wrong" }).getByText(says).waitFor();
    assert.equal(await page.locator("main .notice-good").count(), 0, name);
    assert.deepEqual(await visit.cutOff(), [], name);
    await visit.pictures(`device-${name}`);
  }
  await visit.text(/Recent commands.*expired\s*never sent.*acknowledged/s);
  await visit.go("#/clients/sensor", "sensor");
  await page.getByRole("link", { name: "Dead letters of rule alarms" }).click();
  await page.getByRole("button", { name: "Replay 3 dead letters" }).waitFor();
  await visit.close();
});

test("nothing is green without evidence", async () => {
  const client = await fleet.connect("silent");
  const visit = await open("#/clients/silent");
  await visit.text("has not published or received a message");
  assert.equal(await visit.page.locator("main .notice-good").count(), 0);
  await visit.pictures("device-silent");
  await client.publishAsync("hello", "1", { qos: 1 });
  await visit.text("no problem is known");
  await visit.go("#/connectors/crm", "crm");
  await visit.text(/first message will show.*untried/s);
  assert.equal(await visit.page.locator("main .pill-good").count(), 0);
  await visit.pictures("connector-untried");
  await client.publishAsync("orders", "1", { qos: 1 });
  await visit.page.locator("main .pill-good").waitFor();
  await visit.close();
});
