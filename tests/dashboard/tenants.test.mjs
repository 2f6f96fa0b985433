// The tenant selector and the screens of tenants, against three real nodes.
//
// The tenants acme and acme2 and the clients without a tenant all use the same names, so a screen that ignores the selection fails.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { mqtt } from "./broker.mjs";
import { LAPTOP, PHONE, startBrowser, until, Visit } from "./browser.mjs";
import { Cluster } from "./cluster.mjs";

const TOPIC = "fleet/pump/telemetry";
const cluster = new Cluster();
const clients = [];
const pumps = {};
let browser;

async function put(path, body) {
  const answer = await fetch(`${cluster.url}/api/v1/${path}`, { method: "PUT", body: JSON.stringify(body) });
  assert.ok(answer.ok, await answer.text());
}

async function logIn(node, clientId, username, password) {
  const options = { clientId, username, password, protocolVersion: 5, reconnectPeriod: 0 };
  const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${cluster.ports[node]}`, options);
  clients.push(client);
  return client;
}

async function addDevice(node, tenant, name) {
  const user = await cluster.ask("users", { name, tenant: tenant || undefined, roles: ["device"] });
  return logIn(node, name, user.name, user.password);
}

before(async () => {
  const list = Array.from({ length: 2_000 }, (_, number) => ({ name: `site/${1_000 + number}` }));
  await cluster.start({ authentication: [{ name: "fleet", type: "builtin" }], tenants: { list } }, { authentication: ["fleet"] });
  await put("roles/device", { rules: [{ allow: "all", topics: ["#"] }] });
  for (const [node, tenant] of ["", "acme", "acme2"].entries()) {
    if (tenant) await put(`tenants/${tenant}`, {});
    pumps[tenant] = await addDevice(node, tenant, "pump");
    await pumps[tenant].subscribeAsync(tenant ? "$share/g/fleet/pump/command" : "tenants/#", { qos: 1 });
    await pumps[tenant].publishAsync(TOPIC, `from ${tenant}.`, { qos: 1, retain: true });
    await assert.rejects(logIn(node, "valve", tenant ? `${tenant}:pump` : "pump", "wrong"));
  }
  browser = await startBrowser();
});
after(async () => {
  for (const client of clients) client.end(true);
  await browser?.close();
  await cluster.stop();
});

const open = (hash) => Visit.open(browser, cluster.url, { hash, viewport: LAPTOP });
const follow = (visit, name) => visit.page.getByRole("link", { name, exact: true }).click();
const press = (visit, name) => visit.page.getByRole("button", { name, exact: true }).last().click();

async function hasRows(visit, wanted) {
  const rows = async () => (await visit.page.getByRole("rowheader").allInnerTexts()).map((text) => text.split("\n")[0]).sort();
  await until(async () => isDeepStrictEqual(await rows(), wanted), "the rows").catch(async () => assert.deepEqual(await rows(), wanted));
}

async function hasOwnNames(visit) {
  assert.doesNotMatch(await visit.page.locator("main").innerText(), /\$tenant\/|tenants\/acme|tenant\.\w|acme2/);
}

async function looksRight(visit, name) {
  await visit.pictures(name);
  assert.deepEqual([await visit.findings(), await visit.cutOff()], [[], []]);
  await visit.page.setViewportSize(PHONE);
  assert.equal(await visit.overflow(), 0);
  await visit.page.setViewportSize(LAPTOP);
}

test("the selector finds one of thousands of tenants, and the address keeps it", async () => {
  const visit = await open("#/users");
  await press(visit, "Tenant: whole cluster");
  await visit.text("These are the first 8.");
  await looksRight(visit, "selector");
  await visit.page.keyboard.type("site/2999\n");
  await visit.text("No user matches.");
  await visit.page.reload();
  await follow(visit, "Usage and quotas");
  await visit.text("This tenant is in the configuration");
  assert.deepEqual(await visit.buttons(), []);
  await follow(visit, "Overview");
  await visit.text("This screen covers the whole cluster, not only site/2999.");
  await visit.pictures("not-narrowed");
  await follow(visit, "Users");
  await press(visit, "Tenant: site/2999");
  await follow(visit, "Whole cluster");
  await hasRows(visit, ["acme2:pump", "acme:pump", "pump"]);
  await visit.go("#/retained?tenant=acm", "No such tenant");
  await visit.close();
});

test("lists and a device's page have only the tenant's own names", async () => {
  const visit = await open("#/clients?tenant=acme&prefix=pu");
  await hasRows(visit, ["pump"]);
  await follow(visit, "pump");
  await visit.text("$share/g/fleet/pump/command");
  await hasOwnNames(visit);
  await visit.pictures("tenant-device");
  const lists = { Problems: ["valve"], Subscriptions: ["pump"], Events: ["pump", "valve"], Clients: ["pump"], Users: ["pump"] };
  for (const [screen, rows] of Object.entries(lists)) {
    await follow(visit, screen);
    await visit.title(screen);
    await hasRows(visit, rows);
    await hasOwnNames(visit);
  }
  for (const hash of ["events?client=pump&username=pump", "subscriptions?client=pump&filter=$share/g/fleet/pump/command"]) {
    await visit.go(`#/${hash}&tenant=acme`, hash.split("?")[0]);
    await hasRows(visit, ["pump"]);
  }
  await visit.close();
});

test("messages are published, watched, traced and deleted inside the tenant", async () => {
  const visit = await open("#/live?tenant=acme");
  await press(visit, "telemetry");
  await visit.text("from acme.");
  await hasOwnNames(visit);
  await follow(visit, "Trace it");
  await press(visit, "Start");
  await visit.title(`Trace of topic ${TOPIC}`);
  await pumps.acme.publishAsync(TOPIC, "traced", { qos: 1 });
  await visit.text("outside the tenant");
  await follow(visit, "Live topics");
  const commands = [];
  pumps.acme.on("message", (topic) => commands.push(topic));
  await visit.submit("Publish", { Topic: "$SYS/x" });
  await visit.text("A tenant has no topics that begin with $.");
  await visit.page.getByRole("dialog").getByLabel("Topic").fill("fleet/pump/command");
  await press(visit, "Publish");
  await until(() => commands.includes("fleet/pump/command"), "the command arrives");
  await follow(visit, "Retained");
  await hasRows(visit, [TOPIC]);
  await press(visit, TOPIC);
  await visit.submit("Delete");
  await visit.text("No retained message matches.");
  assert.deepEqual((await cluster.ask("retained?filter=%23")).messages.map((each) => each.topic), [TOPIC, `tenants/acme2/${TOPIC}`]);
  await visit.go("#/trace?tenant=acme2");
  await visit.text("Nothing is being traced.");
  await visit.close();
});

test("Explain and Try SQL take a device's own topic, and an outside receiver leads out of the tenant", async () => {
  const visit = await open(`#/explain?topic=${TOPIC}&client=$tenant/acme:pump`);
  await follow(visit, "Explain it inside the tenant acme");
  await visit.text(/^pump as user pump may publish here/);
  await looksRight(visit, "tenant-explain");
  await follow(visit, "pump");
  await visit.text("Tenant: whole cluster");
  await visit.page.getByRole("link", { name: "tenants/#" }).waitFor();
  await visit.go(`#/explain?tenant=acme&topic=${TOPIC}&username=pump`);
  await visit.text(/^pump as user pump may publish here/);
  await visit.go("#/sql?tenant=acme", "Try SQL");
  await press(visit, "Run");
  await hasRows(visit, ["tenants/acme/alarms/sensor-1"]);
  await visit.submit("Save", { Name: "hot" });
  await visit.text("Saved hot.");
  const { fields } = (await cluster.ask("definitions")).definitions.find((each) => each.name === "hot");
  assert.deepEqual([fields.from, fields.publish_to], [["tenants/acme/fleet/sensor-1/telemetry"], ["tenants/acme/alarms/#"]]);
  await visit.close();
});

test("a queue, a ban and a password rotation reach only the selected tenant", async () => {
  const visit = await open("#/queues?tenant=acme");
  await visit.submit("New queue", { Name: "print", "Jobs are the messages on": "job" }, "Save");
  await follow(visit, "print");
  await visit.text("$share/print/job");
  await pumps.acme.subscribeAsync("$share/print/job", { qos: 1 });
  await hasRows(visit, ["pump"]);
  await hasOwnNames(visit);
  await follow(visit, "Bans");
  await visit.submit("Add a ban", { "Client id": "fan" }, "Ban");
  await hasRows(visit, ["fan"]);
  assert.deepEqual((await cluster.ask("bans")).bans.map((ban) => ban.client_id), ["$tenant/acme:fan"]);
  await visit.go("#/roles/device?tenant=acme");
  await visit.submit("Start rotation");
  await hasRows(visit, ["pump"]);
  assert.deepEqual((await cluster.ask("user-rotations")).users.map((user) => user.name), ["acme:pump"]);
  const empty = { "queues/print": "outside the tenant", bans: "Nobody is banned", "roles/device": "No rotation", queues: "No work queue" };
  for (const [path, text] of Object.entries(empty)) {
    await visit.go(`#/${path}?tenant=acme2`);
    await visit.text(text);
  }
  visit.expect(/409/);
  await visit.submit("New queue", { Name: "print", "Jobs are the messages on": "job" }, "Save");
  await visit.text("tenant.print exists already");
  await visit.close();
});

test("a tenant is added, shows its rate quota and hits, and is changed, disabled and deleted", async () => {
  const visit = await open("#/tenants");
  const form = visit.page.getByRole("dialog");
  await visit.submit("Add a tenant", { Name: "acme", Note: "Plant north", "Messages a second": "5", "Queued bytes": "64MiB" }, "Add");
  await visit.text("There is a tenant acme already.");
  await looksRight(visit, "tenant-form");
  await form.getByLabel("Name").fill("north");
  await press(visit, "Add");
  await visit.text("quota 64 MiB");
  const device = await addDevice(1, "north", "chatty");
  for (let number = 0; number < 1_000; number += 1) device.publish(TOPIC, "1");
  await visit.text("at a quota");
  await looksRight(visit, "tenant");
  await visit.go("#/tenants?prefix=n", "Tenants");
  await visit.page.getByRole("row", { name: /^north .* quota 5 / }).getByRole("link", { name: /^[\d,]+$/ }).waitFor();
  await looksRight(visit, "tenants");
  await follow(visit, "north");
  await visit.submit("Edit", { "Messages a second": "" }, "Save");
  await visit.text("The tenant north is changed.");
  const { publish_rate, max_queued_bytes, note } = await cluster.ask("tenants/north");
  assert.deepEqual([publish_rate, max_queued_bytes, note], [0, 64 * 2 ** 20, "Plant north"]);
  await visit.submit("Disable");
  await until(() => !device.connected, "its client is disconnected");
  await visit.submit("Delete", { "Type its name": "acme" });
  await visit.text("Type north to delete this tenant.");
  await form.getByLabel("Type its name").fill("north");
  await press(visit, "Delete");
  await visit.title("Tenants");
  assert.deepEqual([(await cluster.ask("tenants?prefix=north")).tenants, (await cluster.ask("users?tenant=north")).users], [[], []]);
  await visit.close();
});

test("the form of a tenant's user names what a save takes away", async () => {
  for (const role of ["saw", "lathe"]) await put(`roles/${role}`, { rules: [] });
  const rules = ["up/#", "job/#"].map((topic) => ({ allow: ["publish"], topics: [topic] }));
  await cluster.ask("users", { name: "saw-1", tenant: "acme", roles: ["saw", "lathe"], rules, superuser: true });
  const visit = await open("#/users/acme:saw-1?tenant=acme");
  await press(visit, "Edit");
  const form = visit.page.getByRole("dialog", { name: "Edit acme:saw-1" });
  const text = await form.getByLabel("Own rules").inputValue();
  assert.equal(await form.getByRole("status").count(), 0);
  await form.getByLabel("Roles, in order").fill("lathe");
  await form.getByLabel("Own rules").fill(text.replace(/- .*up\/#/, "# $&"));
  await form.getByLabel("Superuser").uncheck();
  await visit.text(/replaces:\s+• the rights of a superuser\s+• the role saw\s+• the rule \{allow: \[publish\], topics: \["up\/#"\]\}$/);
  await visit.pictures("user-loss");
  await visit.close();
});
