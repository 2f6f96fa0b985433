// A device's page lists and plots its past. Against a real node, which has also run hours ago, with a clock that was behind.
import assert from "node:assert/strict";
import { test } from "node:test";
import { PHONE, until } from "./browser.mjs";
import { looksRight, oneNode, press } from "./one_node.mjs";

const HOUR = 3_600;
const READINGS = 86_400; // as many as a day has seconds
const SPIKE = 12_345;

const { broker, device, open, read } = oneNode(["streams: [{name: readings, from: [fleet/+/#], max_bytes: 64MiB}]"], {
  secondsAgo: 30 * HOUR,
  async prepare() {
    for (const [celsius, secondsAgo] of [[10, 5.5 * HOUR], [20, 1.5 * HOUR], [30, 0], [40]]) {
      await report("sleeper", 30, () => ({ celsius }));
      if (secondsAgo !== undefined) await broker.restart(secondsAgo);
    }
  },
});

async function report(clientId, many, payloadOf, level = "telemetry") {
  await until(async () => (await read("streams")).streams[0]?.owner, "the stream is served");
  const client = await device(clientId);
  const publish = (number) => client.publishAsync(`fleet/${clientId}/${level}`, JSON.stringify(payloadOf(number)), { qos: 1 });
  for (let first = 0; first < many; first += 1_000) {
    await Promise.all(Array.from({ length: Math.min(1_000, many - first) }, (_, index) => publish(first + index)));
  }
  await client.endAsync();
}

async function openHistory(clientId, options) {
  const visit = await open(`#/clients/${clientId}`, options);
  const history = visit.page.getByRole("region", { name: "History" });
  return { visit, history, plot: history.getByRole("img"), counts: (text) => history.getByText(new RegExp(`^${text} from`)).waitFor() };
}

test("the list has the device's own messages, the newest first, and pages back to the oldest", async () => {
  await report("pump", 50, (number) => ({ celsius: 100 + number }));
  await report("valve", 50, (number) => ({ open: number }));
  const { visit, history, counts } = await openHistory("pump");
  await counts("50 messages");
  const rows = history.getByText('{"celsius":');
  for (const [newest, many] of [[149, 20], [129, 20], [109, 10]]) {
    if (newest !== 149) await press(visit, "Next");
    await history.getByText(`{"celsius":${newest}}`).waitFor();
    assert.deepEqual([await rows.count(), (await rows.first().textContent()).includes(newest)], [many, true]);
  }
  assert.doesNotMatch(await history.textContent(), /valve/);
  await visit.close();
});

test("the plot covers the chosen period, and leaves gaps where the device has slept", async () => {
  const { visit, history, plot, counts } = await openHistory("sleeper");
  await counts("90 messages");
  assert.equal(await history.getByLabel("Period", { exact: true }).inputValue(), String(24 * HOUR * 1000));
  for (const [period, wakes] of [["All", 4], ["Last hour", 1], ["Last 6 hours", 3]]) {
    await history.getByLabel("Period", { exact: true }).selectOption(period);
    await counts(`${wakes * 30} messages`);
    assert.equal(await plot.locator("path.line").count(), wakes, period);
  }
  const [whole, first] = [await plot.boundingBox(), await plot.locator("path.line").first().boundingBox()];
  assert.equal(Math.round(12 * (first.x - whole.x) / whole.width), 1, "half an hour of six from the left edge");
  await looksRight(visit, "history-gaps");
  await visit.close();
});

test("the reader pages back, zooms, and returns to the present", async () => {
  const { visit, history, plot, counts } = await openHistory("sleeper");
  const shows = async (celsius) => {
    await history.getByRole("img", { name: new RegExp(`celsius: +${celsius}$`) }).waitFor();
    await history.getByText(`{"celsius":${celsius}}`).first().waitFor();
  };
  await history.getByLabel("Period", { exact: true }).selectOption("Last hour");
  await counts("30 messages");
  await press(visit, "Earlier");
  await shows(30);
  await press(visit, "Later");
  await shows(40);
  assert.equal(await history.getByRole("button", { name: "Later" }).isDisabled(), true);
  await press(visit, "Zoom out");
  await counts("60 messages");
  await press(visit, "Zoom in");
  await counts("30 messages");

  await history.getByLabel("Period", { exact: true }).selectOption("Last 6 hours");
  await counts("90 messages");
  await plot.scrollIntoViewIfNeeded();
  const box = await plot.boundingBox();
  await visit.page.mouse.move(box.x + box.width * 0.02, box.y + 50);
  await visit.page.mouse.down();
  await visit.page.mouse.move(box.x + box.width * 0.3, box.y + 50);
  await visit.page.mouse.up();
  await shows(20);
  await counts("30 messages");
  await visit.close();
});

test("a tap shows a value", async () => {
  const { visit, history, plot, counts } = await openHistory("sleeper", { viewport: PHONE, touch: true });
  await history.getByLabel("Period", { exact: true }).selectOption("All");
  await counts("120 messages");
  await plot.tap({ position: { x: 1, y: 60 } });
  await history.locator(".legend").getByText("10", { exact: true }).waitFor();
  await visit.close();
});

test("a day's worth of readings is plotted whole, with its one spike, and the browser gets few of them", async (context) => {
  await report("meter", READINGS, (number) => ({ watts: number === SPIKE ? 999 : Math.round(300 + 200 * Math.sin(number / 5_000)) }));
  const visit = await open("#/bans");
  const sizes = [];
  visit.page.on("response", (response) => response.url().includes("/streams/") && sizes.push(response.text().catch(() => "")));
  await visit.title("Bans");
  const begin = performance.now();
  await visit.go("#/clients/meter", "meter");
  const history = visit.page.getByRole("region", { name: "History" });
  await history.getByText(/^86,400 messages from/).waitFor();
  context.diagnostic(`drawn after ${Math.round(performance.now() - begin)} ms`);
  assert.equal(await history.locator(".axis-top").textContent(), "999");
  assert.ok((await Promise.all(sizes)).join("").length < 200_000);
  await looksRight(visit, "history-day");
  await visit.close();
});

test("the topic and the field are chosen, and stay while other messages arrive", async () => {
  await report("boiler", 2, () => ({ bar: 2, burner: { percent: 70 } }), "state");
  await report("boiler", 2, () => "21.5 °C", "room");
  const { visit, history, counts } = await openHistory("boiler");
  const shows = (name) => history.getByRole("img", { name }).waitFor();
  await shows(/value: +21.5/);
  await report("boiler", 1, () => ({ bar: 2 }), "state");
  await counts("5 messages");
  await shows(/value: +21.5/);
  await history.getByLabel("Topic to plot").selectOption("fleet/boiler/state");
  await shows(/bar: +2/);
  await history.getByLabel("Field to plot").selectOption("burner.percent");
  await shows(/burner.percent: +70/);
  await looksRight(visit, "history-fields");
  await visit.close();
});

test("the page of a device without a past says so", async () => {
  await device("silent");
  const { visit, history } = await openHistory("silent");
  await history.getByText("No stream has a topic").waitFor();
  await visit.close();
});
