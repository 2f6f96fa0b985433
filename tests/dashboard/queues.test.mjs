// The screen of a work queue, against a real broker. Each test has its own queue.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Broker, READ_TOKEN, TOKEN } from "./broker.mjs";
import { LAPTOP, PHONE, startBrowser, until, Visit } from "./browser.mjs";

const UNSPECIFIED_ERROR = 0x80;
const clients = [];
let browser;
let broker;

before(async () => {
  const queues = ["welds", "paint", "scrap", "glue", "steps"].map((name) => `{name: ${name}, from: ${name}/+, window: 1}`);
  queues.push("{name: tight, from: tight/+, max_messages: 5, when_full: refuse}");
  broker = await new Broker([`queues: [${queues.join(", ")}]`, "shared_subscriptions: {groups: [steps=hash_topic]}"]).ready();
  browser = await startBrowser();
});
after(async () => {
  for (const client of clients) client.end(true);
  await browser?.close();
  await broker?.stop();
});

async function signedIn(hash, token = TOKEN) {
  const visit = await Visit.open(browser, broker.url, { hash, viewport: LAPTOP });
  visit.expect(/401/);
  await visit.page.getByLabel("Token").fill(token);
  await visit.page.getByLabel("Token").press("Enter");
  return visit;
}

async function joined(id, fields) {
  const client = broker.client(0, id, { keepalive: 0, ...fields });
  clients.push(client);
  await new Promise((resolve, reject) => client.once("connect", resolve).once("error", reject));
  return client;
}

const counted = (name, wanted) => until(async () => {
  const queue = await (await broker.ask(`queues/${name}`)).json();
  return Object.entries(wanted).every(([field, value]) => queue[field] === value);
}, `${name} has ${JSON.stringify(wanted)}`);

// Leaves one dead letter, one running job and two waiting ones.
async function fill(name) {
  const customHandleAcks = (topic, _payload, _packet, answer) => topic.endsWith("/bad") && answer(UNSPECIFIED_ERROR);
  const worker = await joined(`${name}-worker`, { customHandleAcks });
  await worker.subscribeAsync(`$share/${name}/${name}/+`, { qos: 1 });
  const source = await joined(`${name}-source`);
  const publish = (job) => source.publishAsync(`${name}/${job}`, `part ${job}`, { qos: 1 });
  await publish("bad");
  await counted(name, { dead_letters: 1 });
  await publish("slow");
  await counted(name, { running: 1 });
  await publish("third");
  await publish("fourth");
  await counted(name, { waiting: 2 });
}

const press = (visit, name) => visit.page.getByRole("button", { name, exact: true }).click();

test("an operator sees a queue's jobs and workers, replays and purges", async () => {
  await fill("welds");
  const visit = await signedIn("#/queues");
  await visit.text("working");
  await visit.pictures("queues");
  assert.deepEqual([await visit.findings(), await visit.cutOff()], [[], []]);
  await visit.page.getByRole("link", { name: "welds" }).click();
  await visit.text("$share/welds/welds/+");
  await visit.text("welds/fourth");
  await visit.page.getByRole("link", { name: "welds-worker" }).waitFor();
  await visit.page.locator(".tile", { hasText: /^Done0/ }).waitFor();
  await press(visit, "Running");
  await visit.text("sent to welds-worker");
  await press(visit, "Dead letters");
  await press(visit, /^welds\/bad.*the worker answered/);
  await visit.text("part bad");
  await visit.pictures("queue");
  assert.deepEqual([await visit.findings(), await visit.cutOff()], [[], []]);
  await visit.page.setViewportSize(PHONE);
  assert.equal(await visit.overflow(), 0);
  await visit.page.setViewportSize(LAPTOP);
  await visit.submit("Replay dead letters");
  await visit.text("There are no dead letters.");
  await counted("welds", { waiting: 3 });
  await visit.submit("Purge waiting jobs");
  await counted("welds", { waiting: 0, running: 1 });
  await visit.close();
});

test("a reader has no buttons, and an admin drops the dead letters", async () => {
  await fill("paint");
  const reader = await signedIn("#/queues/paint", READ_TOKEN);
  await press(reader, /^paint\/third/);
  await reader.text("part third");
  assert.deepEqual((await reader.buttons()).filter((name) => /Replay|Drop|Purge|Remove/.test(name)), []);
  await reader.close();
  const admin = await signedIn("#/queues/paint");
  await admin.submit("Drop dead letters");
  await counted("paint", { dead_letters: 0, waiting: 2 });
  await admin.close();
});

test("an operator removes one waiting job and one dead letter", async () => {
  await fill("scrap");
  const visit = await signedIn("#/queues/scrap");
  await press(visit, /^scrap\/third/);
  await visit.submit("Remove");
  await counted("scrap", { waiting: 1, dead_letters: 1 });
  await press(visit, "Dead letters");
  await press(visit, /^scrap\/bad/);
  await visit.submit("Remove");
  await counted("scrap", { waiting: 1, dead_letters: 0 });
  await visit.close();
});

test("a queue leads to the worker that gets no job because of QoS 0", async () => {
  await (await joined("idler")).subscribeAsync("$share/glue/glue/+", { qos: 0 });
  await (await joined("glue-source")).publishAsync("glue/1", "part", { qos: 1 });
  const visit = await signedIn("#/queues/glue");
  await visit.text("no workers");
  await visit.page.getByRole("link", { name: "Who gets no jobs?" }).click();
  await visit.page.getByRole("row", { name: /^idler .*subscribe with QoS 1/ }).waitFor();
  await visit.close();
});

test("a paused queue says so, and so does its worker's page", async () => {
  const document = JSON.stringify({ queues: [{ name: "kiln", from: "kiln/+" }] });
  assert.ok((await broker.ask("definition-changes", "POST", JSON.stringify({ document }))).ok);
  await counted("kiln", { workers: 0 });
  await (await joined("stoker")).subscribeAsync("$share/kiln/kiln/+", { qos: 1 });
  assert.ok((await broker.ask("definitions/queues/kiln/pause", "POST")).ok);
  const visit = await signedIn("#/queues/kiln");
  await visit.page.getByText("paused", { exact: true }).waitFor();
  await visit.page.getByRole("link", { name: "stoker" }).click();
  await visit.text("the queue is paused");
  await visit.close();
});

test("a queue is no client and no subscriber, and a broker without tenants has no selector", async () => {
  const queues = Array.from({ length: 110 }, (_, number) => ({ name: `hall-${number}`, from: `hall/${number}` }));
  assert.ok((await broker.ask("definition-changes", "POST", JSON.stringify({ document: JSON.stringify({ queues }) }))).ok);
  await (await joined("panel")).subscribeAsync("lamps/#");
  const visit = await signedIn("#/subscriptions");
  await visit.text("lamps/#");
  assert.doesNotMatch(await visit.page.locator("main").innerText(), /\$queue|tenant/i);
  await visit.pictures("subscriptions");
  await visit.page.getByLabel("Show connectors and queues").check();
  await visit.text("$queue/hall-0");
  await visit.go("#/clients/$queue/welds");
  await visit.text("All work queues");
  await visit.close();
});

test("an ordered queue names the worker and the job that hold it up", async () => {
  await fill("steps");
  const visit = await signedIn("#/queues/steps");
  await visit.text("the worker's window is full");
  const row = visit.page.getByRole("row", { name: /window is full/ });
  assert.match(await row.innerText(), /steps-worker\s+steps\/slow/);
  assert.deepEqual([await visit.findings(), await visit.cutOff()], [[], []]);
  await visit.close();
});

test("the overview names a queue before it is full and when it refuses, and leads to it", async () => {
  const source = await joined("tight-source");
  for (let job = 0; job < 4; job++) await source.publishAsync("tight/a", "part", { qos: 1 });
  const visit = await signedIn("#/overview");
  await visit.page.locator(".notice-warn[data-test=filling]", { hasText: "Start or add workers" }).waitFor();
  await source.publishAsync("tight/a", "part", { qos: 1 });
  const notice = visit.page.locator(".notice-bad[data-test=filling]", { hasText: "Its publishers are refused" });
  await notice.waitFor();
  await visit.pictures("full-queue");
  assert.deepEqual([await visit.findings(), await visit.cutOff()], [[], []]);
  await notice.getByRole("link", { name: "$queue/tight" }).click();
  await visit.text("$share/tight/tight/+");
  await visit.close();
});
