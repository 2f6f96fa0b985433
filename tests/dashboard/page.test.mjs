// The page against a cluster that does not exist (mock_server.mjs): every screen, and what it does when something is refused.
import assert from "node:assert/strict";
import { after, before, beforeEach, test } from "node:test";
import { LAPTOP, PHONE, startBrowser, until, Visit } from "./browser.mjs";
import { Mock, UUID } from "./mock_server.mjs";

const SCREENS = [
  ["#/overview", "Overview", "All 3 nodes serve"], ["#/clients", "Clients", "sensor-0001"],
  ["#/clients/sensor-0003", "sensor-0003", "plant/+/alarm"], ["#/clients/sensor-0001", "sensor-0001", "rule 2"],
  ["#/problems", "Problems", "rule 2"], ["#/roles/sensor", "Passwords of the role", "uses the old password"],
  ["#/events", "Events", "bad_credentials"],
  ["#/retained", "Retained messages", "6 messages"], ["#/retained?view=tree", "Retained messages", "firmware"],
  ["#/subscriptions", "Subscriptions", "commands"], ["#/live", "Live topics", "pressure"], ["#/bans", "Bans", "192.0.2.0/24"],
  ["#/trace", "Trace", "devices/#"], ["#/trace/t1", "Trace of topic", "HTTP 422"],
  ["#/users", "Users", "sensor"], [`#/users/${UUID}`, UUID, "sha512"], ["#/roles", "Roles", "spare"],
  ["#/topics", "Try topics", "Connect"], ["#/explain?topic=plant/1&client=guest", "Explain a topic", "may not publish"],
  ["#/rules", "Rules", "There are no checks"], ["#/pending", "Pending messages", "Enter the id"],
  ["#/partitions", "Partitions", "mq-2"], ["#/config", "Configuration", "storage.durability"],
];
// What the width decides; the rest is the same.
const PHONE_RULES = ["scrollable-region-focusable", "target-size", "aria-hidden-focus", "empty-table-header", "link-name", "button-name"];
const TOKEN = "0123456789abcdef";

let browser;
let mock;

before(async () => {
  browser = await startBrowser();
});
after(async () => {
  await mock?.close();
  await browser?.close();
});
beforeEach(async () => {
  await mock?.close();
  mock = await new Mock(process.env.DASHBOARD_PAGE).listen();
});

const open = (hash, options) => Visit.open(browser, mock.url, { hash, ...options });

test("every screen is sound, in light and dark, wide and on a phone", async () => {
  const visit = await open("");
  for (const [hash, title, content] of SCREENS) {
    await visit.go(hash, title);
    await visit.text(content);
    assert.deepEqual(await visit.findings(), [], `${hash} in light`);
    await visit.page.emulateMedia({ colorScheme: "dark" });
    assert.deepEqual(await visit.findings(["color-contrast"]), [], `${hash} in dark`);
    await visit.page.emulateMedia({ colorScheme: "light" });
  }
  await visit.page.setViewportSize(PHONE);
  await visit.page.emulateMedia({ colorScheme: "dark" });
  for (const [hash, title, content] of SCREENS) {
    await visit.go(hash, title);
    await visit.page.getByText(content).first().waitFor({ state: "attached" });
    assert.equal(await visit.overflow(), 0, `${hash} on a phone`);
    assert.deepEqual(await visit.findings(PHONE_RULES), [], `${hash} on a phone`);
  }
  await visit.close();
});

test("at 1366 pixels nothing is cut off", async () => {
  mock.token = TOKEN;
  const visit = await open("", { viewport: LAPTOP });
  visit.expect(/401/);
  await visit.page.getByLabel("Token").fill(TOKEN);
  await visit.page.getByLabel("Token").press("Enter");
  const look = async (hash, title, content) => {
    await visit.go(hash, title);
    await visit.text(content);
    await visit.pictures(hash.replace(/\W+/g, "-").slice(1));
    assert.deepEqual(await visit.cutOff(), [], hash);
  };
  for (const screen of SCREENS) await look(...screen);
  mock.failConnector();
  mock.lost = ["mq-2"];
  await look("#/connectors", "Connectors", "HTTP 401");
  await look("#/partitions?lost", "Partitions", "at risk,");
  await visit.close();
});

test("a role is shown only the buttons and screens that it may use", async () => {
  mock.failConnector();
  const screens = [
    // Address, what shows that it is loaded, and the buttons of read, and those that operate and admin have in addition.
    ["#/clients/sensor-0001", "Session ends", [], ["Send a command", "Trace", "Ban", "Disconnect"], ["Delete session"]],
    [
      "#/connectors/crm", "Runs on", [], ["Try a message", "Pause", "Skip failing messages", "Replay 3 dead letters"],
      ["Drop 3 dead letters"],
    ],
    ["#/bans", "192.0.2.0/24", [], ["Add a ban", "Lift"], []],
    ["#/live", "firmware", ["Show"], ["Pause", "Publish"], []],
    ["#/users", "hall 3", [], [], ["Import", "Add a user"]],
    [`#/users/${UUID}`, "sha512", [], [], ["Edit", "Rotate password", "Disable", "Delete"]],
    ["#/roles", "spare", [], [], ["Add a role", "Edit", "Edit", "Delete"]],
  ];
  for (const [rank, role] of ["read", "operate", "admin"].entries()) {
    mock.role = role;
    const visit = await open("#/retained");
    await visit.page.getByRole("button", { name: "plant/2/name" }).click();
    await visit.text("Expires");
    assert.deepEqual(await visit.buttons(), rank > 0 ? ["Publish", "Download", "Delete"] : ["Download"], role);
    for (const [hash, content, ...buttons] of screens) {
      await visit.go(hash);
      await visit.text(content);
      const allowed = buttons.slice(0, rank + 1).flat().sort();
      await until(async () => (await visit.buttons()).length >= allowed.length, `the buttons of ${role} at ${hash}`);
      assert.deepEqual((await visit.buttons()).sort(), allowed, `${role} at ${hash}`);
    }
    assert.equal(await visit.page.getByRole("navigation").getByRole("link", { name: "Trace" }).count(), rank > 0 ? 1 : 0);
    await visit.go("#/trace", rank > 0 ? "Trace" : "Not allowed");
    assert.equal(mock.asked.includes("GET /api/v1/topics"), rank > 0);
    await visit.close();
  }
});

test("a failing connector and missing copies are not green", async () => {
  const visit = await open("");
  await visit.text("All 3 nodes serve");
  mock.failConnector();
  await visit.text("Connector crm is failing (HTTP 401), with 400 messages waiting and has 3 dead letters.");
  assert.equal(await visit.page.locator(".notice-good").count(), 0);
  await visit.go("#/partitions", "Partitions");
  await visit.text("Each partition has 2 copies in sync.");
  mock.lost = ["mq-1", "mq-2"];
  await visit.text(/^\d+ partitions offline: no running node has a copy in sync\. \d+ partitions at risk/);
  await visit.page.getByRole("row", { name: /^at risk \d+ mq-0 mq-1 / }).waitFor();
  await visit.close();
});

test("figures move by themselves", async () => {
  const visit = await open("");
  const tile = visit.page.locator(".tile", { hasText: "Connections" });
  await tile.getByText("111", { exact: true }).waitFor();
  mock.clients = mock.clients.slice(0, 7);
  await tile.getByText("6", { exact: true }).waitFor();
  await visit.page.locator(".tile", { hasText: "Messages in" }).getByText(/^\d[\d,.]*k? \/s$/).waitFor();
  await visit.close();
});

test("the curves of the last minutes are there when the page opens", async () => {
  const visit = await open("");
  const line = visit.page.locator(".chart", { hasText: "Messages" }).locator(".line").first();
  await line.waitFor({ state: "attached" });
  const [from, to] = await line.evaluate((path) => [path.getBBox().x, path.getBBox().x + path.getBBox().width]);
  assert.ok(from < 10 && to > 590, `drawn from ${from} to ${to} of 600`);
  await visit.page.getByRole("button", { name: "24 h" }).click();
  await visit.text("24 h ago");
  await visit.page.waitForFunction(() => document.querySelector(".chart .line")?.getAttribute("d").split("L").length > 1000);
  await visit.close();
});

test("charts fill the last row, and a table that goes on is in shadow at the edge", async () => {
  const visit = await open("");
  await visit.page.locator(".map").waitFor();
  for (const width of [1440, 1280, 1024, 768, 390]) {
    await visit.page.setViewportSize({ width, height: 900 });
    const empty = await visit.page.locator(".overview").evaluate((grid) => {
      const all = grid.getBoundingClientRect();
      const last = [...grid.children].map((each) => each.getBoundingClientRect()).filter((each) => each.bottom > all.bottom - 2);
      return all.width - last.reduce((sum, each) => sum + each.width + 12, -12);
    });
    assert.ok(Math.abs(empty) < 2, `${empty} pixels are empty at ${width}`);
  }
  const edge = async (left) => {
    const table = visit.page.getByRole("region", { name: "Nodes", exact: true });
    await table.evaluate((element, to) => element.scrollTo(to, 0), left);
    const box = await table.boundingBox();
    const clip = { x: box.x + box.width - 12, y: box.y + box.height - 8, width: 8, height: 4 };
    return (await visit.page.screenshot({ clip, fullPage: true })).toString("base64");
  };
  assert.notEqual(await edge(0), await edge(10_000));
  await visit.close();
});

test("a node that was silent when the page opened still shows its recent loss", async () => {
  const [figures, lostAt] = [mock.figures.bind(mock), Date.now() - 10_000];
  mock.figures = (i, time) => ({ ...figures(i, time), lost_by_reason: i === 2 && time > lostAt ? { queue_full: 4 } : {} });
  mock.silent = ["mq-2"];
  const visit = await open("");
  await visit.text("No answer from mq-2.");
  mock.silent = [];
  await visit.text(/Messages were lost in the last 3 minutes.*4 lost/);
  await visit.close();
});

test("a node that is silent is named, and the figures say when they are old", async () => {
  const visit = await open("");
  await visit.text("All 3 nodes serve");
  mock.silent = ["mq-2"];
  await visit.text("No answer from mq-2. mq-2 is offline.");
  await visit.page.getByRole("row", { name: "mq-2 silent no answer" }).waitFor();
  visit.expect(/ERR_CONNECTION_REFUSED|ERR_EMPTY_RESPONSE|ERR_CONNECTION_RESET/);
  await mock.close();
  await visit.text(/The last refresh failed. This data is \d+s old/);
  await visit.close();
  mock = null;
});

test("clients are filtered and paged, and the address keeps the filter", async () => {
  const visit = await open("#/clients", {});
  const { page } = visit;
  await page.getByRole("button", { name: "Next" }).click();
  await page.getByRole("link", { name: "sensor-0050" }).waitFor();
  await page.getByRole("button", { name: "Previous" }).click();
  await page.getByRole("link", { name: "sensor-0001" }).waitFor();
  await page.getByLabel("Id, user or address").fill("sensor-012");
  await page.getByLabel("State").selectOption("Offline");
  await page.getByRole("link", { name: "sensor-0122" }).waitFor();
  await page.waitForFunction(() => document.querySelectorAll("tbody tr").length === 2);
  await page.reload();
  await page.getByRole("link", { name: "sensor-0122" }).waitFor();
  assert.equal(await page.getByLabel("Id, user or address").inputValue(), "sensor-012");
  await visit.close();
});

test("a client of a strange name is shown, disconnected, and gone from the list", async () => {
  const visit = await open("#/clients");
  const { page } = visit;
  await page.getByRole("link", { name: "pump/7 <main>" }).click();
  await visit.title("pump/7 <main>");
  await page.getByRole("button", { name: "Disconnect", exact: true }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Disconnect" }).press("Enter");
  await visit.text("pump/7 <main> is disconnected.");
  assert.ok(mock.asked.includes("DELETE /api/v1/clients/pump%2F7%20%3Cmain%3E/connection"));
  visit.expect(/404/);
  await visit.text("The cluster has no session and no recent record of this client id.");
  await page.getByRole("link", { name: "All clients" }).click();
  await page.getByRole("link", { name: "sensor-0001" }).waitFor();
  assert.equal(await page.getByRole("link", { name: "pump/7 <main>" }).count(), 0);
  await visit.close();
});

test("what a token does not allow any more is said", async () => {
  mock.demoted = true;
  const visit = await open("#/clients/sensor-0001");
  visit.expect(/403/);
  await visit.page.getByRole("button", { name: "Delete session" }).click();
  await visit.page.getByRole("dialog").getByRole("button", { name: "Delete session" }).click();
  await visit.text("Your token does not allow this: it needs the role operate.");
  await visit.title("sensor-0001");
  await visit.close();
});

test("a token is asked for, kept for the tab, and given up", async () => {
  mock.token = TOKEN;
  const visit = await open("#/partitions");
  const { page } = visit;
  visit.expect(/401/);
  await visit.title("Sign in");
  assert.deepEqual(await visit.findings(), []);
  await page.getByLabel("Token").fill("wrong");
  await page.getByRole("button", { name: "Sign in" }).click();
  await visit.text("The node says: the token is not right.");
  await page.getByLabel("Token").fill(TOKEN);
  await page.getByLabel("Token").press("Enter");
  await visit.title("Partitions");
  await page.reload();
  await visit.title("Partitions");
  assert.equal(await page.evaluate(() => localStorage.length), 0, "it does not outlive the tab");
  await page.getByRole("button", { name: "Sign out" }).click();
  await visit.title("Sign in");
  assert.equal(await page.evaluate(() => sessionStorage.length), 0);
  await visit.close();
});

test("a refused login comes into the log, which can be filtered and held", async () => {
  const visit = await open("#/events");
  const { page } = visit;
  await visit.text("keep_alive");
  mock.event("client.refused", "stranger", "bad_credentials");
  const row = page.getByRole("row", { name: /refused stranger/ });
  await row.waitFor();
  assert.match(await row.innerText(), /bad_credentials/);
  assert.match(await page.locator("tbody tr").first().innerText(), /stranger/, "the newest is the first");
  await page.getByLabel("Kind").selectOption("Refused");
  await page.waitForFunction(() => ![...document.querySelectorAll("tbody .pill")].some((pill) => pill.textContent !== "refused"));
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByRole("button", { name: "Go on" }).waitFor();
  assert.ok(await row.isVisible(), "what was there stays");
  await visit.close();
});

test("retained messages: filter, payload in three views, delete", async () => {
  const visit = await open("#/retained");
  const { page } = visit;
  await page.getByLabel("Topic filter").fill("plant/1/#");
  await visit.text("3 messages");
  await page.getByRole("button", { name: "plant/1/line/3/state" }).click();
  const payload = page.getByLabel("Payload", { exact: true });
  await page.waitForFunction(() => document.querySelector("pre")?.textContent?.includes('"speed": 1450'));
  await page.getByRole("button", { name: "Text" }).click();
  assert.match(await payload.innerText(), /^\{"running":true/);
  await page.getByRole("button", { name: "Hex" }).click();
  assert.match(await payload.innerText(), /^0000 {2}7b 22 72 75/);
  await page.getByRole("button", { name: "Delete" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await visit.text("2 messages");
  await visit.close();
});

test("slow consumers come in order; a queue is looked into", async () => {
  const visit = await open("#/clients?order=queued");
  await visit.text("sensor-0008");
  assert.match(await visit.page.locator("tbody tr").first().innerText(), /sensor-0008[\s\S]*4,213/);
  await visit.go("#/clients/sensor-0003", "sensor-0003");
  await visit.text("The first 20 of 111");
  await visit.page.getByRole("button", { name: /plant\/0\/alarm/ }).first().click();
  await visit.text('"unit": "bar"');
  await visit.close();
});

test("explain and configuration", async () => {
  const visit = await open("#/explain");
  const { page } = visit;
  await page.getByLabel("Topic", { exact: true }).fill("plant/3/alarm");
  await page.getByLabel("Topic", { exact: true }).press("Enter");
  await visit.text("2 clients would be sent it, 1 would find it in their queue, 1 would not get it.");
  await page.getByRole("row", { name: /sensor-0005 drop may not read it/ }).waitFor();
  await visit.go("#/config", "Configuration");
  await page.getByLabel("Show").selectOption("What is set");
  await page.getByLabel("Key contains").fill("log");
  await page.waitForFunction(() => document.querySelectorAll("tbody tr").length === 1);
  await page.getByRole("row", { name: "log.level info flag" }).waitFor();
  await visit.close();
});

test("the keyboard is enough, and the focus is seen", async () => {
  const visit = await open("");
  const { page } = visit;
  await visit.text("All 3 nodes serve");
  await page.keyboard.press("Tab");
  const skip = page.getByRole("link", { name: "Skip to the content" });
  assert.ok(await skip.evaluate((link) => link === document.activeElement && link.getBoundingClientRect().top >= 0));
  await page.keyboard.press("Enter");
  assert.equal(await page.evaluate(() => document.activeElement?.id), "main");
  await page.getByRole("link", { name: "Partitions" }).focus();
  const outline = await page.getByRole("link", { name: "Partitions" }).evaluate((link) => getComputedStyle(link).outlineStyle);
  await page.keyboard.press("Enter");
  await visit.title("Partitions");
  assert.equal(outline, "solid");
  await page.waitForFunction(() => document.activeElement?.id === "title");
  await visit.close();
});

test("the theme follows the system until one is chosen; on a phone the menu opens", async () => {
  const visit = await open("", { viewport: PHONE, scheme: "dark" });
  const { page } = visit;
  const back = () => page.evaluate(() => getComputedStyle(document.documentElement).backgroundColor);
  await visit.title("Overview");
  const dark = await back();
  await page.emulateMedia({ colorScheme: "light" });
  await page.waitForFunction((before) => getComputedStyle(document.documentElement).backgroundColor !== before, dark);
  await page.emulateMedia({ colorScheme: "dark" });
  await page.waitForFunction((before) => getComputedStyle(document.documentElement).backgroundColor === before, dark);
  await page.getByRole("button", { name: "Menu" }).click();
  await page.getByLabel("Theme").selectOption("Light");
  const light = await back();
  assert.notEqual(light, dark);
  await page.emulateMedia({ colorScheme: "light" });
  await page.emulateMedia({ colorScheme: "dark" });
  assert.equal(await back(), light, "what was chosen stays");
  await page.reload();
  await visit.title("Overview");
  assert.equal(await back(), light);
  await page.getByRole("button", { name: "Menu" }).click();
  await page.getByRole("link", { name: "Events" }).click();
  await visit.title("Events");
  await page.getByLabel("Theme").waitFor({ state: "hidden" }); // choosing a screen closes the menu
  await visit.close();
});

test("a screen whose answer is late shows the age of its data", async () => {
  const visit = await open("#/clients/sensor-0002");
  await visit.text("Session ends");
  let release;
  mock.held = new Promise((resolve) => (release = resolve));
  await visit.text(/This data is \d+s old/);
  release();
  await visit.page.getByText(/This data is/).waitFor({ state: "detached" });
  await visit.close();
});

test("the tree shows activity in closed branches, and a topic shows changes and a plot", async () => {
  const visit = await open("#/live?filter=plant/%23");
  const { page } = visit;
  await page.getByRole("button", { name: "pressure" }).click();
  await page.getByRole("img", { name: /^bar: \d+/ }).waitFor();
  assert.match((await page.locator("mark").allInnerTexts()).join(), /^ +"bar": \d+,$/);
  await visit.pictures("plot");
  await page.locator("summary", { hasText: "plant" }).click();
  await page.locator("details:not([open]) > summary .badge-active").getByText(/\d+ messages/).waitFor();
  await page.getByRole("link", { name: "Live topics" }).click();
  await until(async () => (await page.getByLabel("Topic filter").inputValue()) === "", "the field follows the address");
  await visit.close();
});

test("a topic and its payload are shown as sent, and on a phone within sight", async () => {
  mock.published = [["a\u202egnp", '{"iccid":8949000000012345678}'], ...Array.from({ length: 80 }, (_, i) => [`z${i}`, "1"])];
  const visit = await open("#/live", { viewport: PHONE });
  await visit.page.getByRole("button", { name: "a‹U+202E›gnp" }).click();
  const payload = visit.page.getByLabel("Payload", { exact: true });
  assert.match(await payload.innerText(), /"iccid": 8949000000012345678/);
  assert.ok((await payload.boundingBox()).y < PHONE.height);
  assert.match(await visit.page.getByRole("link", { name: "Who gets it?" }).getAttribute("href"), /topic=a%E2%80%AEgnp$/);
  await visit.close();
});

test("on a phone, client ids and errors need no scrolling", async () => {
  mock.failConnector();
  const visit = await open("", { viewport: PHONE });
  for (const [hash, title, text] of [["#/events", "Events", UUID], ["#/connectors", "Connectors", "HTTP 401"]]) {
    await visit.go(hash, title);
    await visit.text(text);
    assert.equal(await visit.page.locator(".scroll").evaluate((table) => table.scrollWidth - table.clientWidth), 0, hash);
  }
  await visit.close();
});

test("a trace is downloaded, and its times name their zone", async () => {
  const visit = await open("#/trace/t1", { zone: "Asia/Kolkata" });
  await visit.text(/:\d\d\.\d{3} UTC\+5:30/);
  const file = await visit.downloaded(() => visit.page.getByRole("button", { name: "Download" }).click());
  assert.deepEqual([file.name, ...JSON.parse(file.text).events.map((event) => event.step)], ["trace-t1.json", "received", "dead_letter"]);
  await visit.close();
});
