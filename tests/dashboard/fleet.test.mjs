// An operator's jobs on three real nodes: import a fleet, find its faulty devices, and rotate its passwords. Each test builds on the last.
//
// DASHBOARD_DEVICES=10000 runs it with a large fleet, which needs as many open files.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { LAPTOP, startBrowser, until, Visit } from "./browser.mjs";
import { Cluster } from "./cluster.mjs";
import { FAULTS, FaultyFleet, nameOf, passwordOf, ROLE, SETTINGS } from "./faulty_fleet.mjs";

const DEVICES = Number(process.env.DASHBOARD_DEVICES ?? 60);
const NAMES = Array.from({ length: DEVICES }, (_, number) => nameOf(number));
const shown = (number) => number.toLocaleString("en");

const cluster = new Cluster();
const fleet = new FaultyFleet(cluster);
let browser;

before(async () => {
  await cluster.start(SETTINGS, { authentication: ["fleet"] });
  await fleet.usersAreKnown();
  await cluster.ask("user-changes", { roles: [ROLE] });
  browser = await startBrowser();
});
after(async () => {
  fleet.stop();
  await browser?.close();
  await cluster.stop();
});

const open = (hash) => Visit.open(browser, cluster.url, { hash, viewport: LAPTOP });

test("users are imported, and only after a dry run without errors", async () => {
  const visit = await open("#/users");
  await visit.page.getByRole("button", { name: "Import" }).click();
  const form = visit.page.getByRole("dialog");
  const dryRun = async (lines) => {
    const buffer = Buffer.from(["name,password", ...lines].join("\n"));
    await form.getByLabel("File").setInputFiles({ name: "fleet.csv", mimeType: "text/csv", buffer });
    await form.getByRole("button", { name: "Dry run" }).click();
  };
  await form.getByRole("button", { name: "device", exact: true }).click();
  await form.getByLabel("--device-secrets").check();
  await dryRun([`,${passwordOf("nobody")}`]);
  await visit.text(/The dry run found 1 error.*fleet\.csv:2/s);
  assert.equal(await form.getByRole("button", { name: "Import" }).count(), 0);
  await dryRun(NAMES.map((name) => `${name},${passwordOf(name)}`));
  await visit.text(`The dry run found ${shown(DEVICES)} users (0 existing)`);
  await form.getByLabel("--tie-client-id").check();
  await form.getByRole("button", { name: "Dry run" }).click();
  await form.getByRole("row", { name: "sensor-00001 device sensor-00001 no" }).waitFor();
  await visit.pictures("import");
  assert.equal((await cluster.ask("users")).total, 0);
  await form.getByRole("button", { name: "Import" }).click();
  await visit.text(`${shown(DEVICES)} built-in users.`);
  await fleet.usersAreKnown();
  await visit.close();
});

test("messages without a subscriber are no loss", async () => {
  await fleet.joinAll(NAMES.filter((name) => !FAULTS.some((fault) => fault.name === name)));
  const visit = await open("");
  await visit.text(`No message was lost. ${shown(DEVICES - FAULTS.length)} messages had no subscriber`);
  assert.equal(await visit.page.locator("main .notice-bad, .tone-4").count(), 0);
  await visit.close();
});

test("a device is found by a part of its id or by its address, and the list sorts by queue and traffic", async () => {
  for (const { name, cause } of FAULTS) await cause(fleet, name);
  const busy = fleet.clients.find((client) => client.options.clientId === nameOf(42));
  for (let i = 0; i < 30; i += 1) await busy.publishAsync(`fleet/${nameOf(42)}/telemetry`, String(i), { qos: 1 });
  const visit = await open("#/clients");
  const { page } = visit;
  const first = (number) => page.locator("tbody tr").first().getByRole("link", { name: nameOf(number) });
  await page.getByLabel("Sort by").selectOption("Longest queue");
  await first(23).waitFor();
  await page.getByLabel("Sort by").selectOption("Most traffic");
  await first(42).waitFor();
  // The login of device 14 is refused, so it has no session.
  for (const [text, number] of [["OR-00031", 31], ["00014", 14], [`127.0.0.1:${busy.stream.localPort}`, 42]]) {
    await page.getByLabel("Id, user or address").fill(text);
    await first(number).waitFor();
  }
  await first(42).click();
  await visit.text("no problem is known");
  assert.match(await page.getByRole("region", { name: "Traffic" }).innerText(), /Messages published\s+31\s.*sensor-00042\/telemetry/s);
  await page.getByRole("link", { name: "Watch what it publishes" }).click();
  await visit.text("no message yet");
  await fleet.command(nameOf(41), 1);
  await busy.publishAsync(`fleet/${nameOf(42)}/telemetry`, "31", { qos: 1 });
  await page.getByRole("button", { name: "telemetry" }).waitFor();
  assert.doesNotMatch(await page.locator(".tree").innerText(), /sensor-00041/);
  await page.goBack();
  await page.getByRole("link", { name: `User ${nameOf(42)}` }).click();
  await visit.text("Password hashes");
  await visit.close();
});

test("each faulty device is found and explained within three clicks", async () => {
  await until(async () => (await cluster.ask("problems")).total >= FAULTS.length, "the cluster knows all faults");
  const visit = await open("");
  const { page } = visit;
  visit.expect(/404/);
  await page.getByRole("row", { name: "A queue reached its limit of messages queue_full 4" }).waitFor();
  await visit.text(/Messages were lost in the last 3 minutes.*4 lost/);
  await visit.pictures("fleet-overview");
  for (const { name, says } of FAULTS) {
    await page.getByRole("link", { name: "Overview" }).click();
    await page.getByRole("link", { name: `${FAULTS.length} clients have problems` }).click();
    await page.getByRole("link", { name }).click();
    assert.match(await page.getByRole("list", { name: "What is wrong" }).innerText(), says);
    assert.deepEqual(await visit.cutOff(), [], name);
    await visit.pictures(name);
  }
  await visit.go("#/problems", "Problems");
  await visit.pictures("fleet-problems");
  await page.getByRole("link", { name: nameOf(7) }).click();
  await page.getByRole("link", { name: "Is it allowed now?" }).click();
  await visit.text("may not subscribe here. Rule: role device, rule 1.");
  await visit.close();
});

test("a rotation by role shows who still uses the old password, and finishing it locks nobody out", async () => {
  const visit = await open("#/roles");
  const { page } = visit;
  await page.getByRole("link", { name: "Password rotation" }).click();
  const file = await visit.downloaded(() => visit.submit("Start rotation"));
  const passwords = new Map(file.text.trim().split("\n").slice(1).map((line) => line.split(",")));
  assert.deepEqual([file.name, [...passwords.keys()]], ["passwords-device.csv", NAMES]);
  const row = (number) => page.getByRole("row", { name: `${nameOf(number)} uses the old password` });
  await row(1).waitFor();
  await fleet.usersAreKnown();
  await fleet.connect(nameOf(1), { password: passwords.get(nameOf(1)) });
  await row(1).waitFor({ state: "detached" });
  await row(2).waitFor();
  await visit.pictures("rotation");
  await visit.submit("Finish rotation");
  await visit.text(`1 user finished the rotation; ${shown(DEVICES - 1)} skipped.`);
  await fleet.usersAreKnown();
  await assert.rejects(fleet.connect(nameOf(1)));
  await fleet.connect(nameOf(2));
  await visit.close();
});
