// Saving and deleting definitions: two editors, backlogs, trials and the words of refusals. Against a real node.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "./browser.mjs";
import { looksRight, oneNode, press } from "./one_node.mjs";

const IN_FILE = "queues: [{name: former, from: former/+}]";

const { broker, call, device, open, publish, put, read, stored } = oneNode([IN_FILE]);

const selectOf = (level) => `SELECT '${level}/' || level(2) AS topic FROM messages`;
const ruleOf = (name, fields) =>
  ({ type: "republish", from: [`${name}/+`], publish_to: [`${name}-out/#`], select: selectOf(`${name}-out`), ...fields });
const dialogOf = (visit) => visit.page.getByRole("dialog");

async function putRule(name, fields) {
  await put(`definitions/connectors/${name}`, ruleOf(name, fields));
  await until(async () => (await read(`connectors/${name}`)).state === "running", `${name} runs`);
}

// Polls follow each other, so the page has drawn the first of two answers that were asked for after now.
async function polled(visit, path = "definitions") {
  for (let round = 0; round < 2; round += 1) await visit.page.waitForRequest(`**/api/v1/${path}`);
}

test("the form of a queue does not undo what another operator has saved", async () => {
  await put("definitions/queues/paint", { from: "paint/+" });
  const visit = await open("#/queues/paint");
  visit.expect(/412/);
  await press(visit, "Edit");
  await visit.page.getByText("Retries and limits").click();
  await put("definitions/queues/paint", { from: "paint/+", max_bytes: "2MiB" });
  await polled(visit);
  await visit.complete({ "Unacknowledged jobs": "3" }, "Save");
  await visit.text("Somebody else has changed it");
  assert.equal((await stored("paint")).fields.max_bytes, "2MiB");
  await visit.close();
});

test("nor do the form of a rule, its trial and the YAML editor", async () => {
  await putRule("twice");
  const visit = await open("#/rules/twice");
  visit.expect(/412/);
  const refused = async (delay, save, path) => {
    await putRule("twice", { delay });
    await polled(visit, path);
    await save();
    await dialogOf(visit).getByText("Somebody else has changed it").waitFor();
    assert.equal((await stored("twice")).fields.delay, delay);
    await visit.complete({}, "Cancel");
  };
  await press(visit, "Edit");
  await refused("1h", () => visit.complete({ Statement: `${selectOf("twice-out")} WHERE NOT retain` }, "Save"));
  await visit.go("#/sql?kind=connectors&name=twice", "Try SQL");
  await refused("2h", () => visit.submit("Save"), "overview"); // the trial itself polls nothing
  await visit.go("#/definitions", "Definitions");
  await visit.page.getByRole("row", { name: /^twice/ }).getByRole("button", { name: "Edit" }).click();
  await refused("3h", () => visit.complete({}, "Show changes"));
  await visit.close();
});

test("nor does the YAML editor when the other change comes between its dry run and its save", async () => {
  await putRule("raced");
  const visit = await open("#/definitions");
  visit.expect(/412/);
  await visit.page.route((url) => url.pathname.endsWith("/definition-changes") && !url.searchParams.has("dry_run"), async (route) => {
    await putRule("raced", { delay: "4h" });
    await route.continue();
  });
  await visit.page.getByRole("row", { name: /^raced/ }).getByRole("button", { name: "Edit" }).click();
  const yaml = dialogOf(visit).getByLabel("YAML");
  await yaml.fill(`${(await yaml.inputValue()).trimEnd()}\n    delay: 1m\n`);
  await visit.complete({}, "Show changes");
  await visit.complete({}, "Apply");
  await dialogOf(visit).getByText("Somebody else has changed it").waitFor();
  assert.equal((await stored("raced")).fields.delay, "4h");
  await visit.close();
});

test("a rule with waiting messages is deleted from its page, after a question that counts them", async () => {
  await putRule("later", { delay: "8h" });
  for (const number of [1, 2, 3]) await publish(`later/${number}`);
  const visit = await open("#/rules/later");
  visit.expect(/409|404/);
  await press(visit, "Delete");
  await dialogOf(visit).getByText("holds 3 messages").waitFor();
  await visit.complete({}, "Delete");
  await dialogOf(visit).getByRole("alert").waitFor();
  assert.ok(await stored("later"));
  assert.doesNotMatch(await dialogOf(visit).innerText(), /--force/);
  await looksRight(visit, "rule-delete");
  await dialogOf(visit).getByLabel("Delete it anyway").check();
  await visit.complete({}, "Delete");
  await visit.title("Rules");
  await until(async () => !(await stored("later")), "the rule is gone");
  await visit.close();
});

test("a queue with a job gets another filter and is deleted, and its owner is asked about apart from its backlog", async () => {
  await put("definitions/queues/cuts?owner=git", { from: "cuts/+" });
  await publish("cuts/1");
  const visit = await open("#/queues/cuts");
  visit.expect(/409|404/);
  await press(visit, "Purge waiting jobs");
  await visit.text("Purge 1 waiting job of cuts?");
  await visit.complete({}, "Cancel");
  await visit.submit("Edit", { "Jobs are the messages on": "cuts/#" }, "Save");
  await dialogOf(visit).getByLabel("Save it although git manages it").check();
  await visit.complete({}, "Save");
  await dialogOf(visit).getByText("holds 1 message or dead letter, which would follow the change.").waitFor();
  await dialogOf(visit).getByLabel("Save it anyway").check();
  await looksRight(visit, "queue-force");
  await visit.complete({}, "Save");
  await visit.text("Saved cuts.");
  const { owner, fields } = await stored("cuts");
  assert.deepEqual([owner, fields.from], ["git", "cuts/#"]);
  await polled(visit);
  await press(visit, "Delete");
  await dialogOf(visit).getByLabel("Delete it although git manages it").check();
  await dialogOf(visit).getByLabel("Delete it anyway").check();
  await visit.complete({}, "Delete");
  await visit.title("Work queues");
  await visit.close();
});

test("a stream with messages is deleted under Definitions", async () => {
  await put("definitions/streams/log", { from: ["log/#"], max_bytes: "16MiB" });
  for (const number of [1, 2]) await publish(`log/${number}`);
  const visit = await open("#/definitions");
  await visit.page.getByRole("row", { name: /^log/ }).getByRole("button", { name: "Delete" }).click();
  await dialogOf(visit).getByText("holds 2 messages").waitFor();
  await dialogOf(visit).getByLabel("Delete it anyway").check();
  await visit.complete({}, "Delete");
  await visit.text("Deleted log.");
  await visit.close();
});

test("what is left of a queue that the file no longer declares is deleted under Definitions", async () => {
  await publish("former/1");
  const file = join(broker.folder, "broker.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace(IN_FILE, ""));
  broker.process.kill("SIGHUP");
  const visit = await open("#/definitions");
  await visit.page.getByRole("region", { name: "No longer declared" }).getByRole("button", { name: "Delete" }).click();
  await dialogOf(visit).getByLabel("Delete it anyway").check();
  await visit.complete({}, "Delete");
  await visit.text("Deleted former.");
  await visit.close();
});

test("the form declares an ordered queue", async () => {
  const visit = await open("#/queues");
  await press(visit, "New queue");
  await visit.page.getByLabel("Keep jobs in order").selectOption("for each topic");
  await visit.complete({ Name: "steps", "Jobs are the messages on": "steps/+" }, "Save");
  await visit.text("Saved steps.");
  assert.equal((await read("queues/steps")).ordered, true);
  await visit.close();
});

test("without a target, the form of a connector says where one comes from", async () => {
  const visit = await open("#/connectors");
  await press(visit, "New connector");
  await dialogOf(visit).getByText("There is no target yet.").waitFor();
  assert.ok(await dialogOf(visit).getByRole("button", { name: "Save" }).isDisabled());
  await looksRight(visit, "connector-no-target");
  await visit.close();
});

test("a trial judges the topics that the rule reads and may publish to", async () => {
  await putRule("narrow");
  const visit = await open("#/sql?kind=connectors&name=narrow");
  await visit.page.getByLabel("Use live messages").uncheck();
  await visit.page.getByLabel("Topic", { exact: true }).fill("wide/1");
  await visit.page.getByLabel("Statement").fill(selectOf("elsewhere"));
  await press(visit, "Run");
  await visit.text("It would be a dead letter");
  await visit.text("narrow does not read this topic");
  await looksRight(visit, "trial-outside");
  await visit.page.getByLabel("May publish to").fill("elsewhere/#");
  await press(visit, "Run");
  await visit.page.getByRole("link", { name: "elsewhere/1" }).waitFor();
  await visit.submit("Save");
  await visit.text("Saved narrow.");
  assert.deepEqual((await stored("narrow")).fields.publish_to, ["elsewhere/#"]);
  await visit.close();
});

test("Save warns of a rule whose results would be dead letters, and such a rule does not look healthy", async () => {
  const visit = await open("#/sql");
  await visit.page.getByLabel("Statement").fill("SELECT level(2) AS topic FROM messages");
  await visit.submit("Save", { Name: "astray", "May publish to": "alarms/#" });
  await dialogOf(visit).getByText("would be a dead letter").waitFor();
  assert.equal(await stored("astray"), undefined);
  await visit.complete({}, "Save anyway");
  await visit.text("Saved astray.");
  await publish("fleet/sensor-1/telemetry");
  await visit.go("#/rules/astray", "astray");
  await visit.text("has dead letters");
  await visit.submit("Edit", { Statement: selectOf("warnings") }, "Save");
  await dialogOf(visit).getByText("publishes to warnings/#").waitFor();
  await visit.close();
});

test("a new rule is saved again from its trial", async () => {
  const visit = await open("#/sql");
  await visit.page.getByLabel("Statement").fill(selectOf("again"));
  await visit.submit("Save", { Name: "again" });
  for (const condition of ["", "", " WHERE retain", " WHERE NOT retain"]) {
    await dialogOf(visit).waitFor({ state: "hidden" });
    await visit.page.getByLabel("Statement").fill(selectOf("again") + condition);
    await visit.submit("Save");
  }
  await until(async () => (await stored("again")).fields.select.endsWith("NOT retain"), "the rule has changed");
  await visit.close();
});

test("the form of a rule has all its filters", async () => {
  await putRule("many", { from: ["hall/+", "yard/+"], publish_to: ["many-out/#", "spare/#"] });
  const visit = await open("#/rules/many");
  await press(visit, "Edit");
  assert.equal(await visit.page.getByLabel("Messages on (2)").inputValue(), "yard/+");
  await visit.page.getByRole("button", { name: "Add a filter" }).first().click();
  await looksRight(visit, "rule-filters");
  await visit.complete({ "Messages on (3)": "roof/+", "May publish to (2)": "" }, "Save");
  await visit.text("Saved many.");
  const { from, publish_to } = (await stored("many")).fields;
  assert.deepEqual([from, publish_to], [["hall/+", "yard/+", "roof/+"], ["many-out/#"]]);
  await visit.close();
});

test("the trial of a deleted rule says that it is gone", async () => {
  const visit = await open("#/sql?kind=connectors&name=gone");
  await visit.text("There is no rule or check gone");
  await visit.close();
});

test("a check has a page with its failures and the clients that fail it", async () => {
  for (const [name, action] of [["warm", "count"], ["warm-too", "refuse"]]) {
    await put(`definitions/checks/${name}`, { topics: [`${name}/+`], require: "as_number('t') > 0", action });
    const client = await device(`${action}-probe`);
    for (let sent = 0; sent < 2; sent += 1) await client.publishAsync(`${name}/1`, '{"t":-1}', { qos: 1 }).catch(() => {});
  }
  const visit = await open("#/rules");
  await visit.page.getByRole("link", { name: "warm", exact: true }).click();
  await visit.text(/Failed messages\s*2/);
  await visit.page.getByRole("link", { name: "count-probe" }).waitFor();
  assert.equal(await visit.page.getByRole("link", { name: "refuse-probe" }).count(), 0);
  await looksRight(visit, "check");
  await visit.go("#/checks/warm-too", "warm-too");
  await visit.page.getByRole("link", { name: "refuse-probe" }).waitFor();
  await visit.submit("Delete");
  await visit.title("Rules");
  await visit.close();
});

test("a tenant's page shows how much of its quota of users is used", async () => {
  await call("PATCH", "tenants/acme", { max_users: 5 });
  for (const name of ["ann", "bob"]) await call("POST", "users", { name, tenant: "acme" });
  await call("POST", "users", { name: "outsider" });
  const visit = await open("#/tenants/acme");
  await visit.text(/Users\s*2\s*quota 5/);
  await looksRight(visit, "tenant-users");
  await visit.close();
});

test("errors are sentences, and name a page instead of a command", async () => {
  const visit = await open("#/sql");
  visit.expect(/400|404|409/);
  await visit.page.getByLabel("Statement").fill("");
  await press(visit, "Run");
  await visit.text("Enter a statement or a condition.");
  await visit.go("#/definitions", "Definitions");
  await visit.submit("Add definitions", { YAML: "stamps:\n  - {name: who, topcs: [fleet/#]}" }, "Show changes");
  assert.match(await dialogOf(visit).getByRole("alert").innerText(), /^Line 2, column \d+: .*\?$/m);
  await visit.complete({}, "Cancel");
  await call("PATCH", "tenants/north", {});
  await visit.go("#/users?tenant=north", "Users");
  await visit.submit("Add a user", { "User name": "eve", "Roles, in order": "nobody" }, "Add");
  await visit.text("create it under Roles.");
  await visit.close();
});
