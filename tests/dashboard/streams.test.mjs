// The screens of streams, against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { READ_TOKEN } from "./broker.mjs";
import { until } from "./browser.mjs";
import { looksRight, oneNode, press } from "./one_node.mjs";

const { device, open, publish, put, read, stored } = oneNode();

const streamOf = async (name) => (await read("streams")).streams.find((each) => each.name === name);

// Its topics are NAME/0 and NAME/1, in turns.
async function fill(name, many) {
  await put(`definitions/streams/${name}`, { from: [`${name}/+`], max_bytes: "16MiB" });
  await until(async () => (await streamOf(name))?.owner, "the stream is served");
  const source = await device(`${name}-source`);
  const send = (_, number) => source.publishAsync(`${name}/${number % 2}`, String(number), { qos: 1 });
  await Promise.all(Array.from({ length: many }, send));
}

async function declareQueue(name, fields) {
  await put(`definitions/queues/${name}`, fields);
  await until(async () => (await read(`queues/${name}`)).owner, "the queue is served");
}

test("a stream is declared, edited and deleted from its own pages", async () => {
  const visit = await open("");
  await visit.page.getByRole("link", { name: "Streams" }).click();
  await visit.text("No stream is declared");
  await press(visit, "New stream");
  await looksRight(visit, "stream-form");
  await visit.complete({ Name: "log", "Messages on": "log/#", "Max bytes": "16MiB" }, "Save");
  await visit.page.getByRole("link", { name: "log", exact: true }).click();
  await visit.text("recording");
  await publish("log/1");
  await visit.submit("Edit", { "Max age": "48h" }, "Save");
  visit.expect(/409/);
  await visit.page.getByLabel("Save it anyway").check();
  await visit.complete({}, "Save");
  await visit.text(/Max age\s*2d/);
  assert.deepEqual([(await streamOf("log")).from, (await streamOf("log")).max_bytes], [["log/#"], 16 << 20]);
  await press(visit, "Delete");
  await visit.text("It holds 1 message, which would be lost.");
  await visit.page.getByLabel("Delete it anyway").check();
  await visit.complete({}, "Delete");
  await visit.text("No stream is declared");
  assert.equal(await stored("log"), undefined);
  await visit.close();
});

test("an erasure says how much will go, and leaves the other messages", async () => {
  await fill("home", 10);
  const visit = await open("#/streams/home");
  await visit.text(/^10 messages from/);
  await press(visit, "Erase messages");
  const dialog = visit.page.getByRole("dialog");
  await dialog.getByLabel("Topics to erase").fill("home/2");
  await dialog.getByRole("button", { name: "Count them" }).click();
  await visit.text("No message of this stream matches the filter.");
  await dialog.getByLabel("Topics to erase").fill("home/1");
  await dialog.getByRole("button", { name: "Count them" }).click();
  await visit.text(/This erases 5 messages \(.*B\)/);
  await looksRight(visit, "stream-erasure");
  assert.equal((await streamOf("home")).messages, 10);
  await visit.complete({}, "Erase");
  await visit.text(/^5 messages from/);
  assert.deepEqual((await read("streams/home/messages")).messages.map((each) => each.topic), Array(5).fill("home/0"));
  await visit.close();
});

test("a stream shows its size, its oldest message, its readers' lag, and its messages", async () => {
  await fill("hall", 1_500);
  const stuck = await device("stuck", null, { properties: { receiveMaximum: 1 }, customHandleAcks() {} });
  await stuck.subscribeAsync("$share/$since:earliest/hall/+", { qos: 1 });
  const visit = await open("#/streams");
  const row = visit.page.getByRole("row", { name: /^hall hall\/\+ recording 1,500 [\d.]+ KiB of 16 MiB .* ago 1 1,\d\d\d$/ });
  await row.waitFor();
  await looksRight(visit, "streams");
  await row.getByRole("link").click();
  await visit.text(/Oldest message\s*\d\d:\d\d:\d\d UTC.*Readers\s*1.*Lag\s*1,\d\d\d messages/s);
  await visit.text(/^1,500 messages from/);
  await visit.page.getByRole("row", { name: /^stuck hall\/\+ 1,\d\d\d$/ }).waitFor();
  await looksRight(visit, "stream");
  await visit.page.getByLabel("Topic filter").fill("hall/0");
  await visit.text(/^750 messages from/);
  await visit.page.getByRole("button", { name: /^hall\/0.*1498/ }).waitFor();
  await visit.go("#/clients/$stream/hall", "hall");
  await visit.text("All streams");
  await visit.close();
});

test("a replay refills a queue with the chosen topics", async () => {
  await fill("yard", 10);
  await declareQueue("refill", { from: "yard/+" });
  await declareQueue("other", { from: "other/+" });
  const visit = await open("#/streams/yard");
  visit.expect(/409/);
  await visit.submit("Replay", { Since: "1h", "Only the topics": "yard/1" });
  await visit.text("Choose the connector or queue");
  await visit.page.getByLabel("Into").selectOption("queue other");
  await visit.complete({}, "Replay");
  await visit.text("matches none of these topics");
  await looksRight(visit, "stream-replay");
  await visit.page.getByLabel("Into").selectOption("queue refill");
  await visit.complete({}, "Replay");
  await visit.text("The replay into queue refill has begun.");
  await until(async () => (await read("queues/refill")).waiting === 5, "the queue has the jobs");
  await visit.close();
});

test("a replay that waits for its target is listed, and can be ended", async () => {
  await fill("pit", 10);
  await declareQueue("short", { from: "pit/+", max_messages: 2 });
  const visit = await open("#/streams/pit");
  await press(visit, "Replay");
  await visit.page.getByLabel("Into").selectOption("queue short");
  await visit.complete({ Since: "earliest" }, "Replay");
  await visit.page.getByRole("row", { name: /^\$queue\/short running/ }).waitFor();
  await looksRight(visit, "stream-replays");

  const reader = await open("#/streams/pit", { token: READ_TOKEN });
  await reader.text("running");
  await reader.text(/^10 messages from/);
  assert.deepEqual(await reader.buttons(), ["Earlier", "Later", "Zoom in", "Zoom out"]);
  await reader.close();

  await visit.submit("End");
  await visit.page.getByRole("region", { name: "Replays" }).waitFor({ state: "hidden" });
  assert.deepEqual((await streamOf("pit")).replays, []);
  await visit.close();
});

test("the address of a stream that does not exist says so", async () => {
  const visit = await open("#/streams/none");
  await visit.text("There is no stream of this name.");
  await visit.close();
});
