// Lists that change while they are read. Against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "./browser.mjs";
import { oneNode, press } from "./one_node.mjs";

const { device, open, publish, put } = oneNode(["streams: [{name: readings, from: [fleet/+/telemetry], max_bytes: 16MiB}]"]);

const historyOf = (visit) => visit.page.getByRole("region", { name: "History" });

async function report(clientId, from, to) {
  for (let celsius = from; celsius < to; celsius += 1) await publish(`fleet/${clientId}/telemetry`, JSON.stringify({ celsius }));
}

test("an opened row of History stays while newer messages arrive", async () => {
  await device("busy");
  await report("busy", 0, 2);
  const visit = await open("#/clients/busy");
  const row = historyOf(visit).getByRole("button", { name: /"celsius":0/ });
  await row.click();
  await visit.page.mouse.move(0, 0);
  await report("busy", 2, 30);
  await historyOf(visit).getByText("30 messages from").waitFor();
  assert.equal(await row.getAttribute("aria-expanded"), "true");
  await row.click();
  await historyOf(visit).getByRole("button", { name: /"celsius":29/ }).waitFor();
  await visit.close();
});

test("History says when the streams cannot be read", async () => {
  await device("unlucky");
  const visit = await open("#/clients");
  visit.expect(/503/);
  await visit.page.route("**/api/v1/streams", (route) => route.fulfill({ status: 503, json: { error: "the node is starting" } }));
  await visit.go("#/clients/unlucky", "unlucky");
  await historyOf(visit).getByText("The node is starting.").waitFor();
  await visit.close();
});

test("a live list stands still while the pointer moves over it", async () => {
  await device("first");
  const visit = await open("#/events");
  const [first, second] = ["first", "second"].map((name) => visit.page.getByRole("link", { name }));
  await first.waitFor();
  await first.hover();
  let answers = 0;
  visit.page.on("response", async (response) => {
    if (response.url().includes("/events") && (answers > 0 || (await response.text()).includes("second"))) answers += 1;
  });
  await device("second");
  await until(async () => {
    await first.hover({ position: { x: 2 + (Date.now() % 9), y: 4 } });
    return answers > 1;
  }, "the page has the event");
  assert.equal(await second.count(), 0);
  await visit.page.mouse.move(0, 0);
  await second.waitFor();
  await visit.close();
});

test("paused events follow a new filter", async () => {
  await device("wanted");
  await device("unwanted");
  const visit = await open("#/events");
  await visit.page.getByRole("link", { name: "unwanted" }).waitFor();
  await press(visit, "Pause");
  await visit.page.getByLabel("Client id").fill("wanted");
  await visit.page.getByRole("link", { name: "unwanted" }).waitFor({ state: "hidden" });
  await visit.page.getByRole("link", { name: "wanted", exact: true }).waitFor();
  await visit.text("devices, logged by mq-0");
  await visit.close();
});

test("a rule's result is from that rule", async () => {
  const select = "SELECT 'alarms/x' AS topic FROM messages";
  await put("definitions/connectors/alarms", { type: "republish", from: ["hot/+"], publish_to: ["alarms/#"], select });
  const visit = await open("#/live?filter=alarms/%23");
  const topic = visit.page.getByRole("button", { name: /^x/ });
  await until(async () => {
    await publish("hot/1");
    return topic.isVisible();
  }, "the alarm shows");
  await topic.click();
  await visit.page.getByRole("link", { name: "connector alarms", exact: true }).waitFor();
  await visit.close();
});
