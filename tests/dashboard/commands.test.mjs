// Commands to a device and to a fleet, a rule's page, and the form of a role: against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PHONE, until } from "./browser.mjs";
import { looksRight, oneNode, press } from "./one_node.mjs";

const { broker, device, open, put, read } = oneNode();

test("a device's page shows its last values, and sends it a command", async () => {
  const pump = await device("pump-1", "fleet/pump-1/commands");
  const got = [];
  pump.on("message", (topic, payload) => got.push(`${topic} ${payload}`));
  await pump.publishAsync("fleet/pump-1/state", '{"battery":83}', { qos: 1, retain: true });
  await pump.publishAsync("fleet/pump-10/state", "another", { qos: 1, retain: true });
  const visit = await open("#/clients/pump-1");
  const values = visit.page.getByRole("region", { name: "Last values" });
  await values.getByText('{"battery":83}').waitFor();
  assert.equal(await values.getByText("another").count(), 0);
  await looksRight(visit, "device-values");
  await press(visit, "Send a command");
  await visit.page.getByLabel("Payload").fill("reboot");
  await looksRight(visit, "device-command");
  await press(visit, "Send");
  await until(() => got.length > 0, "the command arrives");
  assert.deepEqual(got, ["fleet/pump-1/commands reboot"]);

  await visit.go("#/retained", "Retained messages");
  await visit.page.setViewportSize(PHONE);
  await visit.page.getByRole("row", { name: /^fleet\/pump-1\/state 14 B/ }).waitFor();
  await visit.close();
});

test("a command to a fleet is watched while the devices catch up, and withdrawn from the rest", async () => {
  for (let number = 1; number <= 4; number += 1) await (await device(`meter-${number}`, "all/config")).endAsync();
  const visit = await open("#/pending");
  await visit.submit("Send a command", { Topic: "all/config", Payload: "{}" }, "Send");
  await visit.text(/Waits for\s*4 clients/);
  await visit.page.getByRole("link", { name: "meter-4" }).waitFor();
  await looksRight(visit, "pending");
  await device("meter-1", "all/config");
  await visit.text(/Waits for\s*3 clients/);
  await visit.submit("Withdraw from all");
  await visit.text("Withdrew 3 messages.");
  await visit.text("No such message waits");
  await visit.close();
});

test("a rule is found in the menu, and changed from its page and from its trial", async () => {
  const select = "SELECT 'alarms/x' AS topic FROM messages WHERE as_number('t') > 80";
  await put("definitions/connectors/alarms", { type: "republish", from: ["hall/+", "yard/+"], publish_to: ["alarms/#"], select });
  await put("definitions/checks/own", { topics: ["own/+"], require: "username = level(2)" });
  const visit = await open("");
  await visit.page.getByRole("link", { name: "Rules" }).click();
  await visit.text("username = level(2)");
  await looksRight(visit, "rules");
  await visit.page.getByRole("link", { name: "alarms" }).click();
  await visit.text("Filtered");
  assert.equal(await visit.page.getByText("Received").count(), 0);
  await press(visit, "Edit");
  await visit.page.getByLabel("Statement").fill(select.replace("80", "85"));
  await looksRight(visit, "rule-edit");
  await press(visit, "Save");
  await visit.page.locator("pre", { hasText: "> 85" }).waitFor();
  await visit.page.getByRole("link", { name: "Try it" }).click();
  await until(async () => (await visit.page.getByLabel("Statement").inputValue()).includes("85"), "the trial has the statement");
  await visit.page.getByLabel("Statement").fill(select.replace("80", "90"));
  await visit.submit("Save");
  await until(async () => (await read("connectors/alarms")).select.endsWith("90"), "the rule has changed");
  assert.deepEqual((await read("connectors/alarms")).topics, ["hall/+", "yard/+"]);

  await visit.go("#/sql?kind=checks&name=own", "Try SQL");
  await visit.page.getByLabel("Use live messages").uncheck();
  await visit.page.getByLabel("Topic").fill("own/ann");
  await visit.page.getByLabel("User name").fill("ann");
  await press(visit, "Run");
  await visit.text("It passes the check.");
  await visit.close();
});

test("the form of a role keeps the conditions that it has no field for", async () => {
  const narrow = { deny: ["publish"], topics: ["keys/#"], from: ["10.0.0.0/8"] };
  await put("roles/valve", { rules: [narrow] });
  const visit = await open("#/roles");
  await press(visit, "Edit");
  await press(visit, "Add a rule");
  const added = visit.page.getByRole("group", { name: "Rule 2" });
  await added.getByLabel("subscribe").check();
  await press(visit, "Save");
  await visit.text("Rule 2 needs a topic filter");
  await added.getByLabel("Topic filters").fill("down/%u\nall/config\n");
  await looksRight(visit, "role-form");
  await press(visit, "Move up");
  await press(visit, "Save");
  await visit.text("The role valve is saved.");
  assert.deepEqual((await read("roles/valve")).rules, [{ allow: ["subscribe"], topics: ["down/%u", "all/config"] }, narrow]);
  await visit.close();
});

test("the list of clients marks a device that rejects its commands", async () => {
  await device("valve-1", "valve", { customHandleAcks: (_topic, _payload, _packet, done) => done(0x83) });
  await broker.ask("publish", "POST", JSON.stringify({ topic: "valve" }));
  const visit = await open("#/clients");
  await visit.page.getByRole("row", { name: /^valve-1 connected has a problem/ }).waitFor();
  await looksRight(visit, "clients-faulty");
  await visit.page.getByRole("link", { name: "valve-1" }).click();
  await visit.text("It rejected 1 message");
  await visit.close();
});
