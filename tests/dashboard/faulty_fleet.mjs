// Devices with built-in users on a real cluster: many that work, and one for each kind of fault.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { until } from "./browser.mjs";

const { default: mqtt } = createRequire(join(process.env.DASHBOARD_MODULES, "package.json"))("mqtt");

const AT_ONCE = 100; // logins
export const DURABLE = { clean: false, properties: { sessionExpiryInterval: 3600, receiveMaximum: 2 } };

const closed = (client) => new Promise((resolve) => client.once("close", resolve));

export const nameOf = (number) => `sensor-${String(number).padStart(5, "0")}`;
export const passwordOf = (name) => `0123456789abcdef-${name}`;

export const ROLE = {
  name: "device",
  rules: [
    { deny: ["publish", "subscribe"], topics: ["firmware/#"] },
    { allow: ["publish", "subscribe"], topics: ["fleet/%u/#"] },
  ],
};

export const SETTINGS = {
  authentication: [{ name: "fleet", type: "builtin" }],
  queue_rules: [{ client_id: "sensor-*", max_queued_messages: 10 }],
};

// What each faulty device does, and what its page must say. The first takes longest to show.
export const FAULTS = [
  {
    name: nameOf(3), says: /acknowledg.*Not acknowledging/s,
    async cause(fleet, name) {
      await fleet.join(name, { ...DURABLE, customHandleAcks: () => {} });
      await fleet.command(name, 5);
    },
  },
  {
    name: nameOf(7), says: /subscription.*firmware\/<b>.*role device, rule 1/s,
    cause: async (fleet, name) => assert.rejects((await fleet.join(name)).subscribeAsync("firmware/<b>")),
  },
  {
    name: nameOf(11), says: /publish.*firmware\/.*202E.*gnp.*role device, rule 1/is,
    cause: async (fleet, name) => assert.rejects((await fleet.join(name)).publishAsync("firmware/\u202egnp", "1", { qos: 1 })),
  },
  {
    name: nameOf(14), says: /password.*Login refused/s,
    cause: (fleet, name) => assert.rejects(fleet.connect(name, { password: "mistyped" })),
  },
  {
    name: nameOf(19), says: /client id.*Takeover/s,
    async cause(fleet, name) {
      let client = await fleet.connect(name);
      for (let i = 0; i < 3; i += 1) [, client] = await Promise.all([closed(client), fleet.connect(name)]);
    },
  },
  {
    name: nameOf(23), says: /queue_rules.*max_queued_messages.*Messages dropped/s,
    async cause(fleet, name) {
      await (await fleet.join(name, DURABLE)).endAsync();
      await fleet.command(name, 14);
    },
  },
  {
    name: nameOf(28), says: /Reconnect loop/,
    async cause(fleet, name) {
      for (let i = 0; i < 6; i += 1) {
        const client = await fleet.connect(name);
        client.stream.end(); // without DISCONNECT
        await closed(client);
      }
    },
  },
];

export class FaultyFleet {
  clients = [];
  turn = 0;

  constructor(cluster) {
    this.cluster = cluster;
  }

  // A change without content answers 200 once all nodes know the earlier changes.
  usersAreKnown() {
    return until(async () => {
      const answer = await this.cluster.ask("user-changes", {}).catch(() => null);
      return answer?.silent_nodes.length === 0;
    }, "all nodes know the users");
  }

  async connect(name, fields = {}) {
    const login = { clientId: name, username: name, password: passwordOf(name) };
    const options = { ...login, protocolVersion: 5, keepalive: 0, reconnectPeriod: 0, ...fields };
    const client = await mqtt.connectAsync(`mqtt://127.0.0.1:${this.cluster.ports[this.turn++ % 3]}`, options, false);
    this.clients.push(client);
    return client;
  }

  // What a device does when it starts.
  async join(name, fields) {
    const client = await this.connect(name, fields);
    await client.subscribeAsync(`fleet/${name}/commands`, { qos: 1 });
    await client.publishAsync(`fleet/${name}/telemetry`, '{"celsius": 21.5}', { qos: 1 });
    return client;
  }

  async joinAll(names) {
    for (let at = 0; at < names.length; at += AT_ONCE) await Promise.all(names.slice(at, at + AT_ONCE).map((name) => this.join(name)));
  }

  async command(name, many) {
    for (let i = 0; i < many; i += 1) await this.cluster.ask("publish", { topic: `fleet/${name}/commands`, payload: "report", qos: 1 });
  }

  stop() {
    for (const client of this.clients) client.end(true);
  }
}
