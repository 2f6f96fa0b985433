// The lists of stored messages, against mock_server.mjs: pages, filters, whole payloads, and single dead letters.
import assert from "node:assert/strict";
import { after, afterEach, before, beforeEach, test } from "node:test";
import { PHONE, startBrowser, until, Visit } from "./browser.mjs";
import { Mock, stored } from "./mock_server.mjs";

const TIME = "2026-11-28T17:03:47.123Z";
const LARGE = `${"x".repeat(2_000)}<b>the end</b>`;

let browser;
let mock;

const letterOf = (client_id, number, payload = "{") => stored(`fleet/${client_id}/${number}`, payload, {
  client_id, id: "shared", letter_id: `letter-${number}`, direction: "out", reason: "HTTP 422", refused_at: TIME,
});
const jobOf = (client_id, id, payload, received_at = TIME) => stored("welds/1", payload, { client_id, id, delivery: 1, received_at });

before(async () => {
  browser = await startBrowser();
});
after(() => browser?.close());
beforeEach(async () => {
  mock = await new Mock(process.env.DASHBOARD_PAGE).listen();
  mock.failConnector();
  const noise = Array.from({ length: 44 }, (_, number) => letterOf("sensor-7", number));
  mock.deadLetters = [...noise, letterOf("sensor-0001", 44, LARGE), letterOf("sensor-0001", 45)];
});
afterEach(() => mock.close());

const open = (hash) => Visit.open(browser, mock.url, { hash });
const press = (visit, name) => visit.page.getByRole("button", { name, exact: true }).click();
const rowsOf = (visit) => visit.page.locator(".message-head .mono, tbody th").allInnerTexts();
const hasRows = (visit, topics) => until(async () => String(await rowsOf(visit)) === String(topics), `the rows ${topics}`);
const OWN = ["fleet/sensor-0001/44", "fleet/sensor-0001/45"];

test("dead letters page to the end, and a filter begins at the first page", async () => {
  const visit = await open("#/connectors/crm");
  await visit.text("The first 20 of 46");
  await press(visit, "Next");
  await visit.text("fleet/sensor-7/39");
  await press(visit, "Next");
  await visit.text("The next 6 of 46");
  assert.ok(await visit.page.getByRole("button", { name: "Next" }).isDisabled());
  await visit.page.getByRole("search", { name: "Dead letters" }).getByLabel("Topic filter").fill("fleet/+/3");
  await hasRows(visit, ["fleet/sensor-7/3"]);
  await visit.close();
});

test("retained messages page to the end, and say what a client's filter leaves out", async () => {
  mock.retained = Array.from({ length: 501 }, (_, number) => stored(`state/${number}`, "on", { client_id: number === 7 ? "pump" : null }));
  const visit = await open("#/retained");
  await press(visit, "Next");
  await hasRows(visit, ["state/500"]);
  await visit.page.getByLabel("From client id").fill("pump");
  await hasRows(visit, ["state/7"]);
  await visit.text("publisher is not recorded");
  await visit.close();
});

test("a device's page leads to its own dead letters, also behind empty pages", async () => {
  mock.searched = 20;
  mock.jobs.dead = [jobOf("other", "j1", "a"), { ...jobOf("sensor-0001", "j2", "b"), topic: "welds/2" }];
  const visit = await open("");
  for (const [rule, topics] of [["connector crm", OWN], ["queue welds", ["welds/2"]]]) {
    mock.clients[1].problems = [{ kind: "dead_letter", text: "Its messages became dead letters.", rule }];
    await visit.go("#/clients/sensor-0001", "sensor-0001");
    await visit.page.getByRole("link", { name: `Dead letters of ${rule}` }).click();
    await hasRows(visit, topics);
  }
  await visit.close();
});

test("a payload is shown and downloaded whole, as text, and never in part", async () => {
  const visit = await open("#/connectors/crm?dead_client=sensor-0001");
  await press(visit, /^fleet\/sensor-0001\/44/);
  await visit.text("the first 1 KiB of");
  await visit.pictures("dead-letters");
  assert.deepEqual(await visit.findings(), []);
  mock.cutsAll = true;
  await press(visit, "Download");
  await visit.text("only a part of the payload");
  mock.cutsAll = false;
  assert.deepEqual(await visit.downloaded(() => press(visit, "Download")), { name: "fleet_sensor-0001_44.bin", text: LARGE });
  await press(visit, "Show all");
  await visit.text("<b>the end</b>");
  await visit.page.setViewportSize(PHONE);
  assert.equal(await visit.overflow(), 0);
  await visit.close();
});

test("a message without an id is found among those of its topic", async () => {
  const others = Array.from({ length: 25 }, () => jobOf("a", null, LARGE.replace("end", "old"), "2026-11-28T17:00:00.000Z"));
  mock.jobs.running = [...others, jobOf("b", null, LARGE)];
  mock.retained = [stored("config", LARGE)];
  const visit = await open("#/queues/welds?jobs=running&client=b");
  await press(visit, /^welds\/1/);
  assert.equal((await visit.downloaded(() => press(visit, "Download"))).text, LARGE);
  await visit.go("#/retained");
  await press(visit, "config");
  await press(visit, "Show all");
  await visit.text("the end");
  mock.retained = [stored("config", "replaced")];
  await until(async () => (await visit.page.getByLabel("Payload", { exact: true }).innerText()) === "replaced", "the new payload");
  await visit.close();
});

test("one dead letter is replayed or dropped, after a question", async () => {
  const visit = await open("#/connectors/crm?dead_client=sensor-0001");
  await press(visit, /^fleet\/sensor-0001\/45/);
  await press(visit, "Drop");
  await press(visit, "Cancel");
  await visit.submit("Replay");
  await hasRows(visit, [OWN[0]]);
  await press(visit, /^fleet\/sensor-0001\/44/);
  await visit.submit("Drop");
  await visit.text("No message matches.");
  mock.jobs.dead = [jobOf("a", "j1", "a"), jobOf("b", "j2", "b")];
  await visit.go("#/queues/welds?jobs=dead");
  await press(visit, /^welds\/1 from b/);
  await visit.submit("Replay");
  await visit.text("1 message.");
  const replayed = mock.replayed.map((letter) => letter.letter_id ?? letter.id);
  assert.deepEqual([replayed, mock.deadLetters.length], [["letter-45", "j2"], 44]);
  await visit.close();
});

test("a role is offered only what it may do to a dead letter", async () => {
  for (const [role, buttons] of [["read", []], ["operate", ["Replay"]], ["admin", ["Replay", "Drop"]]]) {
    mock.role = role;
    const visit = await open("#/connectors/crm");
    await press(visit, /^fleet\/sensor-7\/0/);
    await visit.text("Download");
    const shown = await visit.page.locator(".messages .button").filter({ visible: true }).allInnerTexts();
    assert.deepEqual(shown, ["Download", ...buttons], role);
    await visit.close();
  }
});
