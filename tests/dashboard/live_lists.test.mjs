// Plots and lists that change while they are read. Against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PHONE, until } from "./browser.mjs";
import { looksRight, oneNode, press } from "./one_node.mjs";

const { device, open, publish, put } = oneNode(["streams: [{name: readings, from: [fleet/+/telemetry], max_bytes: 16MiB}]"]);

const historyOf = (visit) => visit.page.getByRole("region", { name: "History" });

async function report(clientId, from, to) {
  for (let celsius = from; celsius < to; celsius += 1) await publish(`fleet/${clientId}/telemetry`, JSON.stringify({ celsius }));
}

test("the plot leaves a gap where a device has slept, and a tap shows a value", async () => {
  await device("sleeper");
  await report("sleeper", 100, 120);
  const visit = await open("#/clients", { viewport: PHONE, touch: true });
  // A reading a minute, and an hour of sleep after the tenth.
  await visit.page.route("**/streams/readings/messages?*", async (route) => {
    const json = await (await route.fetch()).json();
    json.messages.forEach((message, index) => {
      message.received_at = new Date(Date.UTC(2026, 0, 1, 12, -index - (index < 10 ? 0 : 60))).toISOString();
    });
    await route.fulfill({ json });
  });
  await visit.go("#/clients/sleeper", "sleeper");
  const plot = historyOf(visit).getByRole("img", { name: /celsius/ });
  await plot.waitFor();
  assert.equal(await plot.locator("path.line").count(), 2);
  await plot.tap({ position: { x: 1, y: 60 } });
  await historyOf(visit).locator(".legend").getByText("100").waitFor();
  await looksRight(visit, "plot-gap");
  await visit.page.unrouteAll({ behavior: "ignoreErrors" });
  await visit.close();
});
