// The page against a real broker, with a token and real clients.
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { Broker, mqtt, READ_TOKEN, TOKEN, USERS_TOKEN } from "./broker.mjs";
import { startBrowser, until, Visit } from "./browser.mjs";

let browser;
let broker;

before(async () => {
  broker = await new Broker().ready();
  browser = await startBrowser();
});
after(async () => {
  await browser?.close();
  await broker?.stop();
});

async function signedIn(hash, token = TOKEN) {
  const visit = await Visit.open(browser, broker.url, { hash });
  visit.expect(/401/);
  await visit.title("Sign in");
  await visit.page.getByLabel("Token").fill(token);
  await visit.page.getByLabel("Token").press("Enter");
  return visit;
}

const connected = (client) => new Promise((resolve, reject) => client.once("connect", resolve).once("error", reject));

test("the files are served with their headers, and are not sent twice", async () => {
  const moved = await fetch(`${broker.url}/`, { redirect: "manual" });
  assert.deepEqual([moved.status, moved.headers.get("location")], [308, "dashboard/"]);
  const page = await fetch(`${broker.url}/dashboard/`);
  assert.equal(page.headers.get("cache-control"), "no-cache");
  assert.match(page.headers.get("content-security-policy"), /default-src 'none'; script-src 'self'.*frame-ancestors 'none'/);
  assert.equal(page.headers.get("x-content-type-options"), "nosniff");
  const again = await fetch(`${broker.url}/dashboard/`, { headers: { "If-None-Match": page.headers.get("etag") } });
  assert.equal(again.status, 304);
  const names = [...(await page.text()).matchAll(/(?:src|href)="([^"]+)"/g)].map((found) => found[1]);
  assert.equal(names.length, 4);
  for (const name of names) {
    const part = await fetch(`${broker.url}/dashboard/${name}`);
    assert.match(part.headers.get("cache-control"), /immutable/, name);
    const plain = await fetch(`${broker.url}/dashboard/${name}`, { headers: { "Accept-Encoding": "identity" } });
    assert.deepEqual([part.headers.get("content-encoding"), plain.headers.get("content-encoding")], ["gzip", null]);
    assert.equal(await part.text(), await plain.text(), name);
  }
  assert.equal((await fetch(`${broker.url}/dashboard/none.js`)).status, 404);
});

test("a client comes, is disconnected, and goes; a refused one is in the log", async () => {
  const visit = await signedIn("#/overview");
  const { page } = visit;
  await visit.text("The node serves clients.");
  const client = broker.client(0, "pump-7");
  await connected(client);
  await page.locator(".tile", { hasText: "Connections" }).getByText("1", { exact: true }).waitFor();
  await client.subscribeAsync("plant/+/alarm", { qos: 1 });
  await visit.go("#/clients", "Clients");
  await page.getByRole("link", { name: "pump-7" }).click();
  await visit.text("plant/+/alarm");
  const reason = new Promise((resolve) => client.once("disconnect", (packet) => resolve(packet.reasonCode)));
  await page.getByRole("button", { name: "Disconnect", exact: true }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Disconnect" }).click();
  assert.equal(await reason, 0x98);
  visit.expect(/404/);
  await visit.go("#/clients", "Clients");
  await visit.text("No session matches.");
  const stranger = broker.client(2, "stranger");
  await new Promise((resolve) => stranger.once("error", resolve));
  stranger.end(true);
  await visit.go("#/events", "Events");
  await page.getByRole("row", { name: /refused stranger/ }).waitFor();
  await page.getByRole("row", { name: /disconnected pump-7/ }).waitFor();
  await visit.close();
});

test("topics are tried over WebSocket; what is retained is seen and deleted", async () => {
  const visit = await signedIn("#/topics");
  const { page } = visit;
  visit.allow(`127.0.0.1:${broker.port(1)}`);
  const address = page.getByLabel("WebSocket address");
  await until(async () => (await address.inputValue()).includes(`:${broker.port(1)}`), "the listener is proposed");
  await page.getByRole("button", { name: "Connect" }).click();
  await page.getByLabel("Topic filter").fill("try/#");
  await page.getByRole("button", { name: "Subscribe" }).click();
  await page.getByRole("button", { name: "Unsubscribe from try/#" }).waitFor();
  await page.getByLabel("Topic", { exact: true }).fill("try/one");
  await page.getByLabel("Payload").fill('{"level": 7}');
  await page.getByLabel("Retain").check();
  await page.getByRole("button", { name: "Publish" }).click();
  await visit.text("Published to try/one, acknowledged.");
  await page.getByRole("button", { name: /^try\/one/ }).click();
  await visit.text('"level": 7');
  assert.deepEqual(await visit.findings(["aria-allowed-role", "button-name", "label", "list", "listitem"]), []);
  await visit.go("#/retained", "Retained messages");
  await page.getByRole("button", { name: "try/one" }).click();
  await page.getByRole("button", { name: "Delete" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await visit.text("No retained message matches.");
  await visit.close();
});

test("a message that waits is withdrawn on the client's page", async () => {
  const valve = broker.client(0, "valve", { clean: false, properties: { sessionExpiryInterval: 300 } });
  await connected(valve);
  await valve.subscribeAsync("valve/+", { qos: 1 });
  await valve.endAsync();
  const visit = await signedIn("#/clients/valve");
  const { page } = visit;
  await visit.text("Offline since");
  const sender = broker.client(0, "valve-sender");
  await connected(sender);
  for (const topic of ["valve/open", "valve/close"]) await sender.publishAsync(topic, "now", { qos: 1 });
  await page.getByRole("button", { name: /^valve\/close/ }).click();
  await page.getByRole("button", { name: "Withdraw" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Withdraw" }).click();
  await visit.text("1 message. They stay in the queue.");
  await page.getByRole("button", { name: /^valve\/open/ }).waitFor();
  await sender.endAsync();
  await visit.close();
  await broker.ask("clients/valve/session", "DELETE");
});

test("explain says what would become of a message, and publishes nothing", async () => {
  const present = broker.client(0, "here");
  await connected(present);
  const got = [];
  present.on("message", (topic) => got.push(topic));
  await present.subscribeAsync("line/+/alarm", { qos: 1 });
  const away = broker.client(0, "away", { clean: false, properties: { sessionExpiryInterval: 300 } });
  await connected(away);
  await away.subscribeAsync("line/#", { qos: 1 });
  await away.endAsync();
  const visit = await signedIn("#/explain");
  const { page } = visit;
  await page.getByLabel("Topic", { exact: true }).fill("line/3/alarm");
  await page.getByLabel("Client id").fill("here");
  await page.getByRole("button", { name: "Explain" }).click();
  await visit.text("here may publish here.");
  await visit.text("1 client would be sent it, 1 would find it in their queue, 0 would not get it.");
  await visit.text("The topic has no retained message.");
  await page.getByRole("row", { name: /^here deliver connected line\/\+\/alarm 1 / }).waitFor();
  await page.getByRole("row", { name: /^away queue offline: it waits until the client comes back line\/# 1 / }).waitFor();
  // It follows what changes.
  await present.publishAsync("line/3/alarm", "real", { qos: 1, retain: true });
  await visit.text("The topic has a retained message.");
  await until(() => got.length === 1, "only what was really published arrives");
  await page.getByLabel("Topic", { exact: true }).fill("line/4/temperature");
  await page.getByRole("button", { name: "Explain" }).click();
  await visit.text("0 clients would be sent it, 1 would find it in their queue, 0 would not get it.");
  await broker.ask("retained?filter=line/%23", "DELETE");
  await present.endAsync();
  await broker.ask("clients/away/session", "DELETE");
  await visit.close();
});

test("every other screen shows what the node answers", async () => {
  const offline = broker.client(0, "sleeper", { clean: false, properties: { sessionExpiryInterval: 300 } });
  await connected(offline);
  await offline.subscribeAsync("jobs/#", { qos: 1 });
  await offline.endAsync();
  const publisher = broker.client(0, "publisher");
  await connected(publisher);
  for (let i = 0; i < 3; i += 1) await publisher.publishAsync("jobs/weld", `job ${i}`, { qos: 1 });
  await publisher.endAsync();
  const visit = await signedIn("#/clients?order=queued");
  const { page } = visit;
  await page.getByRole("link", { name: "sleeper" }).click();
  await visit.text("3 messages. They stay in the queue.");
  await page.getByRole("button", { name: /^jobs\/weld/ }).first().click();
  await visit.text("job 0");
  await visit.go("#/partitions", "Partitions");
  await page.getByRole("row", { name: "mq-0 256 256 0–255" }).waitFor();
  await visit.go("#/config?source=set", "Configuration");
  await page.getByRole("row", { name: /^node\.id "?mq-0/ }).waitFor();
  await visit.close();
});

test("an offline device says when it was last seen and why; it is banned, and let in again", async () => {
  const visit = await signedIn("#/bans");
  const { page } = visit;
  visit.expect(/404|400/);
  await visit.text("Nobody is banned.");
  // A browser would take this client id for a step up in the path.
  await connected(broker.client(0, ".."));
  await visit.go("#/clients/..", "..");
  await visit.text("Session ends");
  await visit.submit("Ban", { Note: "floods" });
  const seen = page.getByRole("region", { name: "Last seen" });
  await seen.getByText("It was banned", { exact: true }).waitFor();
  assert.match(await seen.innerText(), /\ds ago[\s\S]*127\.0\.0\.1:\d+[\s\S]*mq-0[\s\S]*devices/);
  await page.getByRole("button", { name: "Lift ban" }).waitFor();
  await assert.rejects(connected(broker.client(0, "..")));
  await page.getByRole("row", { name: /refused .*banned/i }).waitFor();
  await visit.go("#/bans", "Bans");
  await page.getByRole("row", { name: /^\.\. Client id .* operator floods/ }).waitFor();
  await page.getByRole("button", { name: "Add a ban" }).click();
  await page.getByLabel("Ban by").selectOption("Address or range");
  await page.getByRole("textbox", { name: "Address or range" }).fill("no address");
  await page.getByRole("button", { name: "Ban", exact: true }).click();
  await page.getByRole("dialog").getByRole("alert").waitFor();
  assert.deepEqual(await visit.findings(), []);
  await page.getByRole("button", { name: "Cancel" }).click();
  await visit.submit("Lift");
  await visit.text("Nobody is banned.");
  const again = broker.client(0, "..");
  await connected(again);
  await again.endAsync();
  await visit.close();
});

test("live topics come without a WebSocket, and a trace follows one", async () => {
  const visit = await signedIn("#/live?filter=hall/%23");
  const { page } = visit;
  await visit.text("Watching hall/#: no message yet.");
  const publisher = broker.client(0, "gauge");
  await connected(publisher);
  const properties = { contentType: "application/json", userProperties: { unit: "bar" } };
  for (const value of [1, 2, 3]) await publisher.publishAsync("hall/3/<b>", `{"bar": ${value}}`, { qos: 1, properties });
  await page.getByRole("button", { name: "<b>" }).click();
  await visit.text("The last 3 of 3 messages");
  assert.match(await page.locator(".detail").innerText(), /from gauge.*application\/json.*unit: bar/s);
  assert.match(await page.getByLabel("Payload", { exact: true }).innerText(), /"bar": 3/);
  await page.getByRole("button", { name: /"bar": 1/ }).click();
  await page.locator("pre", { hasText: '"bar": 1' }).waitFor();
  await visit.submit("Publish", { Payload: "by hand" });
  await page.getByRole("button", { name: /^by hand/ }).waitFor();
  assert.deepEqual(await visit.findings(), []);
  await page.getByRole("link", { name: "Trace it" }).click();
  await page.getByRole("button", { name: "Start" }).click();
  await visit.text("No step so far.");
  await publisher.publishAsync("hall/3/<b>", "traced", { qos: 1 });
  await page.getByRole("row", { name: /received \w{6} gauge hall\/3\/<b> 6 bytes on listener devices/ }).waitFor();
  await page.getByRole("row", { name: /no route .* no subscription on any node matches/ }).waitFor();
  await visit.submit("Delete");
  await visit.text("Nothing is being traced.");
  visit.expect(/404/);
  await publisher.endAsync();
  await visit.close();
});

test("a role and a user are added; the device logs in, is given a new password, is disabled and deleted", async () => {
  const visit = await signedIn("#/roles");
  const { page } = visit;
  visit.expect(/40[049]/);
  await visit.submit("Add a role", { "Role name": "sensor" }, "Use YAML");
  await visit.complete({ Rules: "rules:\n  - {allow: fly, topics: [a]}" }, "Save");
  await page.getByRole("dialog").getByRole("alert").getByText(/rules:2:13: key .allow./i).waitFor();
  await visit.complete({ Rules: 'rules:\n  - {allow: publish, topics: ["devices/%u/#"]}' }, "Save");
  await visit.text("The role sensor is saved.");
  // What is shown can be saved again.
  const before = (await (await broker.ask("roles/sensor")).json()).rules;
  await visit.submit("Edit", { Note: "of hall 3" }, "Save");
  await visit.text("of hall 3");
  assert.deepEqual((await (await broker.ask("roles/sensor")).json()).rules, before);
  await visit.go("#/users", "Users");
  await page.getByRole("button", { name: "Add a user" }).click();
  const form = page.getByRole("dialog");
  await form.getByLabel("User name").fill("pump-17");
  await form.getByText("only a rule file gives it rights").waitFor();
  await form.getByRole("button", { name: "sensor" }).click();
  await form.getByText("only a rule file").waitFor({ state: "detached" });
  await form.getByRole("button", { name: "Add", exact: true }).click();
  await visit.context.grantPermissions(["clipboard-read", "clipboard-write"]);
  const logIn = async () => {
    await page.getByRole("button", { name: "Copy" }).click();
    const password = await page.locator(".secret").innerText();
    await until(async () => (await page.evaluate(() => navigator.clipboard.readText())) === password, "the password is copied");
    const client = broker.client(3, "pump-17", { username: "pump-17", password });
    await connected(client);
    await page.getByRole("button", { name: "Hide" }).click();
    return { ended: new Promise((resolve) => client.once("close", resolve)) };
  };
  const first = await logIn();
  await visit.go("#/explain?topic=devices/pump-17/t&username=pump-17");
  await visit.text("pump-17 as user pump-17 may publish here. Rule: role sensor, rule 1.");
  await visit.go("#/explain?topic=devices/other/t&username=pump-17");
  await visit.text("may not publish here.");
  await visit.go("#/users/pump-17", "pump-17");
  await visit.submit("Edit", { Note: "by the compressor" }, "Save");
  await visit.text("by the compressor");
  await visit.submit("Rotate password", {}, "Rotate");
  await visit.text("uses the old password");
  await visit.submit("Finish rotation");
  await first.ended;
  const second = await logIn();
  await visit.submit("Disable");
  await second.ended;
  await visit.go("#/explain?topic=devices/pump-17/t&username=pump-17");
  await visit.text("the user is disabled");
  await visit.go("#/users/pump-17", "pump-17");
  await visit.submit("Delete");
  await visit.text("0 built-in users.");
  await visit.close();
});

test("a denial links to the question that the rules were asked, or to none", async () => {
  const rules = [{ allow: ["publish"], topics: ["readings/#"] }];
  const { password } = await (await broker.ask("users", "POST", JSON.stringify({ name: "meter", rules }))).json();
  const login = { username: "meter", password };
  const keeper = broker.client(3, "keeper", login);
  await connected(keeper);
  await assert.rejects(keeper.publishAsync("readings/1", "21", { qos: 1, retain: true }));
  const mortal = broker.client(3, "mortal", { ...login, will: { topic: "readings/1", payload: "gone" } });
  await connected(mortal);
  const visit = await signedIn("#/clients/keeper");
  const link = visit.page.getByRole("link", { name: "Is it allowed now?" });
  await link.click();
  assert.match(await visit.page.getByText(/^keeper as user meter may/).innerText(), /may not publish a retained message here/);
  await visit.page.getByLabel("Action").selectOption("publish");
  await visit.page.getByRole("button", { name: "Explain" }).click();
  await visit.text("keeper as user meter may publish here.");
  await visit.go("#/clients/mortal", "mortal");
  await visit.text("Its will to 'readings/1' was denied");
  assert.equal(await link.count(), 0);
  await Promise.all([keeper.endAsync(), mortal.endAsync()]);
  await broker.ask("users/meter", "DELETE");
  await visit.close();
});

test("roles have pages, and a new one replaces none of another page", async () => {
  const roles = Array.from({ length: 60 }, (_, number) => ({ name: `line-${100 + number}`, rules: [] }));
  await broker.ask("user-changes", "POST", JSON.stringify({ roles }));
  const visit = await signedIn("#/roles");
  await visit.submit("Add a role", { "Role name": "line-159" }, "Save");
  await visit.text("There is a role line-159 already.");
  await visit.page.getByRole("button", { name: "Cancel" }).click();
  await visit.page.getByRole("button", { name: "Next" }).click();
  await visit.page.getByRole("heading", { name: "line-159" }).waitFor();
  await visit.close();
});

test("before a role loses rights, the form names them and the number of users", async () => {
  const rulesFor = (...topics) => [{ allow: ["publish"], topics }];
  const stored = async () => (await (await broker.ask("roles/drill")).json()).rules;
  await broker.ask("roles/drill", "PUT", JSON.stringify({ rules: rulesFor("up/%u") }));
  for (const name of ["drill-1", "drill-2"]) await broker.ask("users", "POST", JSON.stringify({ name, roles: ["drill"] }));
  const visit = await signedIn("#/roles");
  const role = visit.page.getByRole("region", { name: "Role drill" });
  const save = async (rules) => {
    await role.getByRole("button", { name: "Edit" }).click();
    await role.getByRole("button", { name: "Use YAML" }).click();
    await role.getByLabel("Rules").fill(JSON.stringify(rules));
    await role.getByRole("button", { name: "Save" }).click();
  };
  await save(rulesFor("up/#"));
  await role.locator("pre", { hasText: "up/#" }).waitFor();
  await save(rulesFor("job/%u"));
  await visit.text(/This takes rights from 2 users:\s+• publish on 'up\/#'/);
  await visit.pictures("role-loss");
  assert.deepEqual(await stored(), rulesFor("up/#"));
  await role.getByRole("button", { name: "Save anyway" }).click();
  await role.locator("pre", { hasText: "job/%u" }).waitFor();
  await visit.close();
});

test("tenants are listed, and lead to their own clients and users", async () => {
  const url = [...broker.log().matchAll(/listener\.ready url=(\S+)/g)][3][1];
  const devices = [];
  for (const tenant of ["acme", "acme2"]) {
    await broker.ask(`tenants/${tenant}`, "PUT", JSON.stringify({ max_connections: 50 }));
    const { name, password } = await (await broker.ask("users", "POST", JSON.stringify({ name: "pump", tenant }))).json();
    devices.push(mqtt.connect(url, { clientId: "pump", username: name, password, reconnectPeriod: 0 }));
    await connected(devices.at(-1));
  }
  const visit = await signedIn("#/tenants");
  await visit.page.getByRole("link", { name: "acme", exact: true }).click();
  for (const link of ["Its clients", "Its users"]) {
    await visit.text("quota 50");
    await visit.page.getByRole("link", { name: link }).click();
    await visit.text("pump");
    assert.deepEqual(await visit.page.getByRole("rowheader").allInnerTexts(), ["pump"]);
    await visit.page.goBack();
  }
  for (const device of devices) device.end(true);
  await visit.close();
});

test("users that are added or imported on a tenant's page belong to that tenant", async () => {
  await broker.ask("tenants/north", "PUT", "{}");
  const visit = await signedIn("#/users?tenant=north");
  const form = visit.page.getByRole("dialog");
  await visit.submit("Add a user", { "User name": "portal", "Own rules": "[{allow: all}]" }, "Add");
  await visit.text("The password of north:portal is");
  await visit.page.getByRole("button", { name: "Import" }).click();
  await form.getByLabel("File").setInputFiles({ name: "u.csv", mimeType: "text/csv", buffer: Buffer.from("name,password\nann,pw") });
  await form.getByRole("button", { name: "Dry run" }).click();
  await form.getByRole("rowheader", { name: "north:ann" }).waitFor();
  await visit.pictures("tenant-import");
  await form.getByRole("button", { name: "Import" }).click();
  await visit.text("1 user added");
  const { users } = await (await broker.ask("users?tenant=north")).json();
  assert.deepEqual(users.map((user) => user.name), ["north:ann", "north:portal"]);
  await visit.close();
});

test("a token for users selects a tenant by name, and a tenant's own token has no selector", async () => {
  await broker.ask("tenants/south", "PUT", "{}");
  await broker.ask("users", "POST", JSON.stringify({ name: "gate", tenant: "south" }));
  const visit = await signedIn("#/users", USERS_TOKEN);
  await visit.submit("Tenant: whole cluster", { Name: "south" }, "Select");
  await visit.page.getByRole("link", { name: "gate", exact: true }).click();
  await visit.text("logs in as south:gate");
  await visit.close();
  const { token } = await (await broker.ask("tenants/south/tokens", "POST", "{}")).json();
  const customer = await signedIn("#/users?tenant=north", token);
  await customer.page.getByRole("link", { name: "gate", exact: true }).waitFor();
  assert.doesNotMatch(await customer.page.locator("main").innerText(), /Tenant|north/);
  await customer.close();
});

test("where tenants exist, a user outside them is a choice, also for a token that cannot list them", async () => {
  await broker.ask("tenants/north", "PUT", "{}");
  const visit = await signedIn("#/users", USERS_TOKEN);
  const form = visit.page.getByRole("dialog");
  await visit.submit("Add a user", { "User name": "billing" }, "Add");
  await visit.text("Name the tenant of the user");
  await form.getByLabel("No tenant").check();
  await visit.text("reaches the topics of all tenants");
  await visit.pictures("no-tenant");
  await form.getByRole("button", { name: "Add", exact: true }).click();
  await visit.text("The password of billing is");
  await visit.close();
});

test("the node says what a token may do: one reads, one manages users only", async () => {
  const reader = await signedIn("#/bans", READ_TOKEN);
  await reader.text("Nobody is banned.");
  assert.deepEqual(await reader.buttons(), []);
  await reader.close();
  const provisioning = await signedIn("", USERS_TOKEN);
  await provisioning.text("built-in users.");
  assert.deepEqual(await provisioning.page.getByRole("navigation").getByRole("link").allInnerTexts(), ["Users", "Roles"]);
  assert.deepEqual(await provisioning.buttons(), ["Import", "Add a user"]);
  await provisioning.close();
});

test("a connector in trouble, and its dead letters", async () => {
  const visit = await signedIn("#/connectors");
  const { page } = visit;
  await visit.text("There are no rules, bridges");
  const target = createServer((socket) => socket.destroy()).unref();
  await new Promise((resolve) => target.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${target.address().port}/`;
  appendFileSync(join(broker.folder, "broker.yaml"), `connectors: [{name: crm, type: http, url: "${url}", from: [crm/#]}]\n`);
  await page.getByRole("row", { name: /^crm http untried/ }).waitFor();
  const publisher = broker.client(0, "publisher");
  await connected(publisher);
  await publisher.publishAsync("crm/alarm", "level 3", { qos: 1 });
  await publisher.endAsync();
  await visit.go("#/overview", "Overview");
  await visit.text(/Connector crm is retrying .* with 1 message waiting/);
  await visit.go("#/connectors", "Connectors");
  await page.getByRole("row", { name: /^crm http retrying/ }).getByRole("link").click();
  const order = async (name) => {
    await page.getByRole("button", { name, exact: true }).click();
    await page.getByRole("dialog").getByRole("button", { name }).click();
  };
  await order("Skip failing messages");
  await page.getByRole("button", { name: /^crm\/alarm.*skipped by an operator/ }).click();
  await visit.text("level 3");
  await visit.text("crm/#");
  await order("Drop 1 dead letter");
  await visit.text("There are no dead letters.");
  await order("Pause");
  await page.getByRole("button", { name: "Resume" }).waitFor();
  await visit.close();
});

test("SQL is tried on a sample and on a live message, and explain runs a check", async () => {
  const check = `{name: cool, topics: [alarms/+], require: "number('temperature') < 90"}`;
  appendFileSync(join(broker.folder, "broker.yaml"), `checks: [${check}]\n`);
  await broker.ask("config/reload", "POST");
  const visit = await signedIn("#/connectors");
  const { page } = visit;
  await page.getByRole("link", { name: "Try SQL" }).click();
  const run = () => page.getByRole("button", { name: "Run" }).click();
  await run();
  await page.getByRole("row", { name: /^alarms\/sensor-1/ }).waitFor();
  await visit.pictures("sql");
  await page.getByLabel("Statement").fill("SELECT topic FROM messages WHERE text('temperature') = '85' OR number('gone')");
  await run();
  await visit.text(/Warning: the field 'temperature' is a JSON number/);
  await visit.text(/Missing or null: gone/);
  await page.getByLabel("Statement").fill("SELECT topic\nFROM messages WHERE numbr('temperature')");
  await run();
  await visit.text(/line 2, column 21: no such function/);
  await page.getByLabel("Statement").fill("SELECT 'alarms/live' AS topic FROM messages");
  await page.getByLabel("Use live messages").check();
  await run();
  await visit.text(/Waiting for a message/);
  await broker.ask("publish", "POST", JSON.stringify({ topic: "fleet/sensor-1/telemetry", payload: '{"temperature": 99}' }));
  await page.getByRole("link", { name: "alarms/live" }).click();
  await visit.text(/It fails the check: the condition is not true/);
  await visit.close();
});
