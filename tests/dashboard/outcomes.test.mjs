// What the screens say about withdrawals, bans and publishes is what happens. Against a real node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { mqtt } from "./broker.mjs";
import { until } from "./browser.mjs";
import { looksRight, oneNode, press } from "./one_node.mjs";

const { broker, call, device, open, publish, read } = oneNode();

const sleeper = async (clientId, filter) => (await device(clientId, filter)).endAsync();
const queued = async (clientId) => (await read(`clients/${clientId}/queue?limit=1`)).total;
const banOf = async (clientId) => (await read("bans")).bans.find((ban) => ban.client_id === clientId);

test("the question before a withdrawal counts the messages", async () => {
  await sleeper("hoarder", "hoard/#");
  for (let number = 0; number < 130; number += 1) await publish(`hoard/old/${number}`);
  await publish("hoard/new");
  const visit = await open("#/pending?filter=hoard/old/%23");
  await press(visit, "Withdraw from all");
  await visit.text("Withdraw 130 messages from 1 client?");
  await looksRight(visit, "withdraw");
  await visit.complete({}, "Withdraw from all");
  await visit.text("Withdrew 130 messages.");
  assert.equal(await queued("hoarder"), 1);
  await visit.close();
});

test("the question also counts the messages of a large fleet", async () => {
  await Promise.all(Array.from({ length: 110 }, (_, number) => sleeper(`herd-${number}`, "herd/cmd")));
  for (const id of ["one", "one", "other"]) await publish("herd/cmd", "x", { id });
  const visit = await open("#/pending?id=one");
  await press(visit, "Withdraw from all");
  await visit.text("Withdraw 220 messages from 110 clients?");
  await visit.complete({}, "Withdraw from all");
  await visit.text("Withdrew 220 messages.");
  await visit.close();
});

test("a withdrawal can include an offline client that was sent the message", async () => {
  let got = false;
  const mute = await device("mute", "mute/cmd", { customHandleAcks: () => (got = true) });
  await publish("mute/cmd", "x", { id: "unanswered" });
  await until(() => got, "the command is sent");
  mute.end(true);
  const visit = await open("#/pending?id=unanswered");
  await visit.text(/Offline\s*1/);
  await press(visit, "Withdraw from all");
  await visit.page.getByLabel("Also from offline clients").check();
  await visit.complete({}, "Withdraw from all");
  await visit.text("Withdrew 1 message.");
  await visit.close();
});

test("a second ban asks before it shortens the first, and keeps its note", async () => {
  await call("POST", "bans", { client_id: "thief", note: "stolen" });
  const visit = await open("#/bans");
  await visit.submit("Add a ban", { "Client id": "thief" }, "Ban");
  await visit.text("thief is banned already, until it is lifted");
  assert.equal((await banOf("thief")).until, null);
  await looksRight(visit, "second-ban");
  await visit.complete({}, "Replace the ban");
  await until(async () => (await banOf("thief")).until, "the ban is shorter");
  assert.equal((await banOf("thief")).note, "stolen");
  await visit.close();
});

test("blanks around a pasted name are dropped, and those inside it stay", async () => {
  const sensor = await device("sensor 21");
  await sleeper("dozer", "doze/cmd");
  const visit = await open("#/explain");
  await visit.page.getByLabel("Topic").fill(" doze/cmd");
  await visit.page.getByLabel("Client id").pressSequentially("sensor 21 ");
  await visit.page.getByLabel("Payload").fill(" x ");
  await press(visit, "Explain");
  await visit.page.getByRole("link", { name: "dozer" }).waitFor();
  assert.match(visit.page.url(), /client=sensor\+21&.*payload=\+x\+$/);
  await visit.go("#/bans", "Bans");
  await visit.submit("Add a ban", { "Client id": "sensor 21 " }, "Ban");
  await until(() => !sensor.connected, "the client is disconnected");
  await visit.go("#/pending", "Pending messages");
  await visit.submit("Send a command", { Topic: "doze/cmd ", "Id, to follow": "cfg-7 " }, "Send");
  await visit.text(/Waits for\s*1 client/);
  await visit.close();
});

test("a QoS 0 command says that an offline device does not get it", async () => {
  await sleeper("napper", "napper/cmd");
  const visit = await open("#/clients/napper");
  await press(visit, "Send a command");
  await visit.page.getByRole("dialog").getByLabel("QoS").selectOption("0");
  await visit.complete({}, "Send");
  await visit.text("1 subscriber does not get it");
  assert.equal(await queued("napper"), 0);
  await visit.close();
});

test("Try topics does not call a forbidden QoS 0 publish sent", async () => {
  const visit = await open("#/topics");
  visit.allow(`127.0.0.1:${broker.port(1)}`);
  await until(async () => (await visit.page.getByLabel("WebSocket address").inputValue()).includes(broker.port(1)), "the listener shows");
  await press(visit, "Connect");
  const form = visit.page.getByRole("form", { name: "Publish" });
  await form.getByLabel("QoS").selectOption("0");
  for (const [topic, outcome] of [["$SYS/mine", "Not published:"], ["mine", "The broker does not confirm QoS 0"]]) {
    await form.getByLabel("Topic").fill(topic);
    await press(visit, "Publish");
    await visit.text(outcome);
  }
  await visit.close();
});

test("a command whose answer is lost may have been sent", async () => {
  await sleeper("once", "once/cmd");
  const visit = await open("#/clients/once");
  visit.expect(/ERR_/);
  await visit.page.route("**/api/v1/publish", async (route) => {
    await route.fetch();
    await route.abort();
  });
  await visit.submit("Send a command", {}, "Send");
  await visit.text("The message may have been sent");
  await visit.page.getByRole("button", { name: "Send again" }).waitFor();
  assert.equal(await queued("once"), 1);
  await looksRight(visit, "lost-answer");
  await visit.close();
});

test("an empty retained publish says that it has deleted the value", async () => {
  await publish("lamp/state", "on", { retain: true });
  const visit = await open("#/retained");
  await press(visit, "lamp/state");
  await visit.submit("Publish");
  await visit.text("The retained message of lamp/state is deleted");
  assert.deepEqual((await read("retained?filter=lamp/state")).messages, []);
  await visit.close();
});

test("Explain knows of bans, and counts a group as one receiver", async () => {
  for (const number of [1, 2, 3]) await device(`worker-${number}`, "$share/crew/work/+");
  await call("POST", "bans", { client_id: "outlaw" });
  const visit = await open("#/explain?topic=work/1");
  await visit.text("1 client would be sent it, 0 would find it in their queue, 0 would not get it.");
  for (const action of ["publish", "subscribe"]) {
    await visit.go(`#/explain?topic=work/1&client=outlaw&action=${action}`);
    await visit.text(`outlaw is banned, so it cannot connect or ${action}.`);
    assert.equal(await visit.page.getByText(`may ${action} here`).count(), 0);
    await looksRight(visit, `explain-banned-${action}`);
  }
  await visit.close();
});

test("Explain knows that a client's last address is banned", async () => {
  const client = new mqtt.MqttClient(() => connect({ port: broker.port(0), host: "127.0.0.1", localAddress: "127.0.9.1" }),
    { clientId: "far", clean: false, reconnectPeriod: 0 });
  await once(client, "connect");
  await client.endAsync();
  await call("POST", "bans", { address: "127.0.9.0/24" });
  const visit = await open("#/explain?topic=work/1&client=far");
  await visit.text("Show the ban of 127.0.9.0/24");
  assert.equal(await visit.page.getByText("may publish here").count(), 0);
  await looksRight(visit, "explain-banned-address");
  await call("DELETE", "bans?address=127.0.9.0/24");
  await visit.text("may publish here");
  await visit.close();
});

test("a ban that was lifted is no longer a problem", async () => {
  await call("POST", "bans", { client_id: "pardoned" });
  await assert.rejects(device("pardoned"));
  const visit = await open("#/clients/pardoned");
  visit.expect(/404/);
  const banner = visit.page.getByRole("list", { name: "What is wrong" });
  await banner.getByText("banned").waitFor();
  await visit.submit("Lift ban");
  await banner.waitFor({ state: "hidden" });
  await visit.go("#/problems?search=pardoned", "Problems");
  await visit.text("No problem matches.");
  await visit.close();
});

test("a double click starts one trace", async () => {
  const visit = await open("#/trace?topic=twice");
  await visit.page.getByRole("button", { name: "Start" }).evaluate((button) => [button.click(), button.click()]);
  await visit.title("Trace of topic twice");
  assert.equal((await read("traces")).traces.length, 1);
  await visit.close();
});

test("the filters Node and Listener select offline clients by their last connection", async () => {
  await sleeper("away");
  const visit = await open("#/clients?search=away");
  await visit.text("last on mq-0, devices");
  await visit.page.getByLabel("Listener").fill("web");
  await visit.text("No session matches.");
  await visit.go("#/clients?search=away&listener=devices&node=mq-0");
  await visit.text("last on mq-0, devices");
  await visit.close();
});
