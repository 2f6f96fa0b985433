// A command is followed by its id from Send to its outcome. Against a real node.
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "./browser.mjs";
import { looksRight, oneNode } from "./one_node.mjs";

const { broker, device, open, publish, read } = oneNode(["receipts: [{name: commands, topics: [cmd/#]}]"]);

const outcomesOf = (visit) => visit.page.getByRole("region", { name: "Outcomes" });
const shows = (visit, text) => outcomesOf(visit).getByText(text, { exact: true }).waitFor();

async function sleeper(clientId, filter) {
  await (await device(clientId, filter)).endAsync();
  await until(async () => !(await read(`clients/${clientId}`)).connected, "the device is offline");
}

async function send(visit, id, fields = {}) {
  await visit.submit("Send a command", { "Id, to follow": id, ...fields }, "Send");
  await visit.title("Pending messages");
}

test("Send leads from a connected device's page to the outcome, and an id that is used again counts anew", async () => {
  await device("pump", "cmd/pump");
  const visit = await open("#/clients/pump");
  await send(visit, "start-1");
  assert.equal(await visit.page.getByLabel("Id of the publish").inputValue(), "start-1");
  await shows(visit, "1 acknowledged");
  await device("pump", null, { customHandleAcks: (_topic, _payload, _packet, done) => done(0x83) });
  await send(visit, "start-1", { Topic: "cmd/pump" });
  await shows(visit, "1 dropped");
  assert.equal(await outcomesOf(visit).getByText("acknowledged").count(), 0);
  await visit.close();
});

test("a scheduled command shows its due time, is moved by its id, and is followed to its outcome", async () => {
  await device("charger", "cmd/charger");
  const visit = await open("#/clients/charger");
  await send(visit, "tariff", { Due: "2d" });
  await visit.page.getByRole("region", { name: "Scheduled" }).getByRole("row", { name: /cmd\/charger/ }).waitFor();
  await looksRight(visit, "command-scheduled");
  await send(visit, "tariff", { Topic: "cmd/charger", Due: "1s" });
  await shows(visit, "1 acknowledged");
  await visit.text("No such message waits");
  const tomorrow = new Date(Date.now() + 86_400_000).toISOString().slice(0, 10);
  await send(visit, "night", { Topic: "cmd/charger", Due: `${tomorrow} 23:00` });
  await visit.text(/Scheduled\s*1 message/);
  await visit.submit("Withdraw from all");
  await visit.text("Withdrew 1 message.");
  await visit.close();
});

test("a sleeping device's command has one id in its queue, under Pending and among its recent commands", async () => {
  await sleeper("valve", "cmd/valve");
  const visit = await open("#/clients/valve");
  await send(visit, "cfg-7");
  await visit.page.getByRole("link", { name: "valve", exact: true }).click();
  await visit.page.getByRole("button", { name: /id cfg-7/ }).waitFor();
  await device("valve");
  await visit.page.getByRole("row", { name: /acknowledged/ }).getByRole("link", { name: "cfg-7" }).waitFor();
  await looksRight(visit, "command-recent");
  await visit.page.getByRole("link", { name: "cfg-7" }).click();
  await outcomesOf(visit).getByRole("row", { name: /^valve acknowledged/ }).waitFor();
  await visit.close();
});

test("a fleet's outcomes add up", async () => {
  for (const number of [1, 2]) await device(`awake-${number}`, "cmd/all");
  for (const number of [1, 2, 3]) await sleeper(`asleep-${number}`, "cmd/all");
  const visit = await open("#/pending");
  await send(visit, "all-1", { Topic: "cmd/all" });
  await shows(visit, "2 acknowledged");
  await visit.page.getByRole("link", { name: "asleep-3" }).waitFor();
  await device("asleep-1");
  await shows(visit, "3 acknowledged");
  await outcomesOf(visit).getByRole("row", { name: /^asleep-1 acknowledged/ }).waitFor();
  await looksRight(visit, "command-outcomes");
  await visit.submit("Withdraw from all");
  await shows(visit, "2 withdrawn");
  await visit.close();
});

test("a command from elsewhere is followed from the device's queue, and any tab has its outcome", async () => {
  await sleeper("gate", "cmd/gate");
  await publish("cmd/gate", "open", { id: "order-9" });
  const visit = await open("#/clients/gate");
  await visit.page.getByRole("button", { name: /id order-9/ }).click();
  await visit.page.getByRole("link", { name: "Follow" }).click();
  await visit.page.getByRole("link", { name: "gate", exact: true }).waitFor();
  await visit.go("#/bans", "Bans");
  await device("gate");
  await until(async () => (await read("clients/gate")).commands?.length === 1, "the command is acknowledged");
  await visit.close();
  const other = await open("#/pending?id=order-9");
  await shows(other, "1 acknowledged");
  await outcomesOf(other).getByRole("row", { name: /^gate acknowledged/ }).waitFor();
  await other.close();
});

test("the page says why there is no outcome", async () => {
  await device("lamp", "plain/lamp");
  await device("guest", "cmd/guest", { clean: true, properties: {} });
  const visit = await open("#/pending?id=unheard");
  await visit.text("None is known.");
  await send(visit, "lamp-1", { Topic: "plain/lamp" });
  await visit.text("This topic has no receipts");
  await looksRight(visit, "command-no-receipts");
  await send(visit, "guest-1", { Topic: "cmd/guest" });
  await visit.text("Its subscribers give no receipts.");
  await send(visit, "nobody-1", { Topic: "cmd/nobody" });
  await shows(visit, "1 no subscriber");
  await visit.close();
});

test("after a restart the page says that outcomes may be missing", async () => {
  await sleeper("late", "cmd/both");
  await device("early", "cmd/both");
  await publish("cmd/both", "x", { id: "both-1" });
  await until(async () => (await read("outcomes?id=both-1")).counts.acknowledged === 1, "one device has it");
  await broker.restart();
  await device("late");
  const visit = await open("#/pending?id=both-1");
  await shows(visit, "at least 1 acknowledged");
  await visit.text("some may be missing");
  await visit.close();
});
