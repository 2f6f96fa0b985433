// A tenant's own token uses the dashboard. Against a real node. A screen that asks for more gets 403, which fails its visit.
import assert from "node:assert/strict";
import { test } from "node:test";
import { mqtt } from "./broker.mjs";
import { looksRight, oneNode, press } from "./one_node.mjs";

const DURABLE = { clientId: "pump", clean: false, protocolVersion: 5, reconnectPeriod: 0, properties: { sessionExpiryInterval: 3600 } };
let token;

async function addFleet(tenant) {
  await put(`tenants/${tenant}`, { max_users: 50, note: "pays late" });
  const { name: username, password } = await call("POST", "users", { name: "pump", tenant, roles: ["device"] });
  const url = `mqtt://127.0.0.1:${broker.port(3)}`;
  const pump = await mqtt.connectAsync(url, { ...DURABLE, username, password });
  await pump.subscribeAsync("fleet/pump/command", { qos: 1 });
  for (const celsius of [20, 24, 22]) await pump.publishAsync("fleet/pump/state", JSON.stringify({ celsius }), { qos: 1, retain: true });
  await assert.rejects(pump.publishAsync("forbidden", "x", { qos: 1 }));
  await pump.endAsync();
  await publish(`tenants/${tenant}/fleet/pump/command`, "stop", { id: "stop-1" });
  await assert.rejects(mqtt.connectAsync(url, { ...DURABLE, clientId: "valve", username, password: "wrong" }));
}

const { broker, call, open, publish, put } = oneNode(["streams: [{name: readings, from: [tenants/+/fleet/+/state], max_bytes: 8MiB}]"], {
  async prepare() {
    await put("roles/device", { rules: [{ allow: "all", topics: ["fleet/#"] }] });
    for (const tenant of ["acme", "globex"]) await addFleet(tenant);
    ({ token } = await call("POST", "tenants/acme/tokens", {}));
  },
});

async function showsOnlyOwn(visit, name) {
  assert.doesNotMatch(await visit.page.locator("body").innerText(), /globex|mq-0|pays late|\$tenant\/|does not allow/);
  await looksRight(visit, `customer-${name}`);
}

test("the menu has the tenant's screens, and each shows only its own", async () => {
  const visit = await open("#/clients?tenant=globex", { token });
  const screens = {
    Clients: "offline", Problems: "wrong password", Subscriptions: "fleet/pump/command", Events: "'forbidden' was denied",
    Retained: "fleet/pump/state", Pending: "Enter the id", Users: "The built-in users of acme", Quotas: "quota 50",
  };
  const menu = visit.page.getByRole("navigation", { name: "Screens" }).getByRole("link");
  await visit.title("Clients");
  assert.deepEqual(await menu.allInnerTexts(), Object.keys(screens));
  for (const [screen, text] of Object.entries(screens)) {
    await menu.getByText(screen).click();
    await visit.text(text);
    await showsOnlyOwn(visit, screen.toLowerCase());
  }
  await visit.go("#/streams", "Not allowed");
  await visit.close();
});

test("a device's page has its problem, queue, last value and history, and its command is followed", async () => {
  const visit = await open("#/clients/pump", { token });
  await visit.text("Its publish to 'forbidden' was denied by the access rules.");
  await visit.page.getByRole("region", { name: "History" }).getByText(/^3 messages from/).waitFor();
  await visit.page.getByRole("region", { name: "Last values" }).getByText("22").waitFor();
  await showsOnlyOwn(visit, "device");
  await visit.page.getByRole("button", { name: /id stop-1/ }).click();
  await visit.page.getByRole("link", { name: "Follow" }).click();
  await visit.text(/Waits for\s*1 client/);
  await showsOnlyOwn(visit, "command");
  await visit.close();
});

test("users are imported", async () => {
  const visit = await open("#/users", { token });
  await press(visit, "Import");
  const form = visit.page.getByRole("dialog");
  await form.getByLabel("File").setInputFiles({ name: "u.csv", mimeType: "text/csv", buffer: Buffer.from("name,password\nann,pw") });
  await visit.complete({ "Roles for all users": "device" }, "Dry run");
  await form.getByRole("rowheader", { name: "acme:ann" }).waitFor();
  await visit.complete({}, "Import");
  await visit.page.getByRole("link", { name: "ann", exact: true }).click();
  await visit.text("logs in as acme:ann");
  await showsOnlyOwn(visit, "user");
  await visit.close();
});
