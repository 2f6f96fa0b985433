// The notice of a full queue has its remedy. Against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { READ_TOKEN } from "./broker.mjs";
import { until } from "./browser.mjs";
import { looksRight, oneNode, press } from "./one_node.mjs";

const { broker, device, open, publish, put, read } = oneNode([
  "queue_rules: [{client_id: forgotten, max_queued_messages: 3, when_full: refuse}]",
]);

const noticeOf = (visit, name) => visit.page.locator(".notice-bad[data-test=filling] > div", { hasText: name });
const accepts = async (topic) => (await broker.ask("publish", "POST", JSON.stringify({ topic }))).ok;
const fill = (topic) => until(async () => !(await accepts(topic)), "the queue refuses");

test("a forgotten subscriber is deleted from the notice, and its topic flows again", async () => {
  await (await device("forgotten", "news")).endAsync();
  await fill("news");
  const reader = await open("", { token: READ_TOKEN });
  await noticeOf(reader, "If it will not return, delete its session.").waitFor();
  assert.equal(await noticeOf(reader, "forgotten").getByRole("button").count(), 0);
  await reader.close();
  const visit = await open("");
  await noticeOf(visit, "forgotten").waitFor();
  await looksRight(visit, "full-session");
  await press(visit, "Delete session");
  await visit.text(/\d queued messages are lost/);
  await visit.complete({}, "Delete session");
  await noticeOf(visit, "forgotten").waitFor({ state: "hidden" });
  await publish("news");
  await visit.close();
});

test("a full work queue says so on its own page, and its limit is raised from there", async () => {
  await put("definitions/queues/tight", { from: "tight/+", max_messages: 3 });
  await until(async () => (await read("queues/tight")).owner, "the queue is served");
  await fill("tight/1");
  const visit = await open("#/queues/tight");
  await noticeOf(visit, /Its publishers are refused. Start or add workers.\s*Raise its limit$/).waitFor();
  await looksRight(visit, "full-work-queue");
  await press(visit, "Raise its limit");
  await looksRight(visit, "full-work-queue-form");
  await visit.complete({ "Max messages": "1000000" }, "Save");
  await noticeOf(visit, "tight").waitFor({ state: "hidden" });
  await publish("tight/1");
  await visit.close();
});
