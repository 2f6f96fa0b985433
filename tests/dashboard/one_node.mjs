// A real node and a browser for all tests of a file, and the steps that such tests share.
import assert from "node:assert/strict";
import { after, afterEach, before } from "node:test";
import { Broker, mqtt, TOKEN } from "./broker.mjs";
import { LAPTOP, PHONE, startBrowser, Visit } from "./browser.mjs";

const DURABLE = { clean: false, protocolVersion: 5, reconnectPeriod: 0, properties: { sessionExpiryInterval: 3600 } };

export const press = (visit, name) => visit.page.getByRole("button", { name, exact: true }).click();

export async function looksRight(visit, name) {
  await visit.pictures(name);
  assert.deepEqual([await visit.findings(), await visit.cutOff()], [[], []], name);
  await visit.page.setViewportSize(PHONE);
  assert.equal(await visit.overflow(), 0, name);
  await visit.page.setViewportSize(LAPTOP);
}

// more and secondsAgo: see Broker. prepare: runs before the browser starts.
export function oneNode(more = [], { secondsAgo, prepare } = {}) {
  const broker = new Broker(more, secondsAgo);
  const clients = [];
  let browser;
  before(async () => {
    await broker.ready();
    await prepare?.();
    browser = await startBrowser();
  });
  afterEach(() => Promise.all(browser.contexts().map((context) => context.close()))); // those of a test that has failed
  after(async () => {
    for (const client of clients) client.end(true);
    await browser?.close();
    await broker.stop();
  });

  async function call(method, path, body) {
    const answer = await broker.ask(path, method, body && JSON.stringify(body));
    const text = await answer.text();
    assert.ok(answer.ok, `${method} ${path}: ${text}`);
    return JSON.parse(text);
  }

  async function open(hash, { token = TOKEN, ...options } = {}) {
    const visit = await Visit.open(browser, broker.url, { hash, viewport: LAPTOP, ...options });
    visit.expect(/401/);
    await visit.page.getByLabel("Token").fill(token);
    await visit.page.getByLabel("Token").press("Enter");
    return visit;
  }

  async function device(clientId, filter, fields = {}) {
    const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${broker.port(0)}`, { clientId, ...DURABLE, ...fields });
    clients.push(client);
    if (filter) await client.subscribeAsync(filter, { qos: 1 });
    return client;
  }

  return {
    broker, call, open, device,
    read: (path) => call("GET", path),
    put: (path, body) => call("PUT", path, body),
    publish: (topic, payload = "x", fields = {}) => call("POST", "publish", { topic, payload, ...fields }),
    stored: async (name) => (await call("GET", "definitions")).definitions.find((each) => each.name === name),
  };
}
