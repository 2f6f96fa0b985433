// A real broker for tests of the page, with three tokens and four listeners.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "./browser.mjs";

export const { default: mqtt } = createRequire(join(process.env.DASHBOARD_MODULES, "package.json"))("mqtt");
export const TOKEN = "0123456789abcdef0123456789abcdef";
export const READ_TOKEN = "read-0123456789abcdef0123456789abcdef";
export const USERS_TOKEN = "users-0123456789abcdef0123456789abcdef";

// The environment of a process whose clock is so many seconds behind.
function clockBehind(seconds) {
  const library = readdirSync("/usr/lib").map((folder) => `/usr/lib/${folder}/faketime/libfaketimeMT.so.1`).find(existsSync);
  assert.ok(library, "libfaketime is not installed");
  return { LD_PRELOAD: library, FAKETIME: `-${seconds}s`, FAKETIME_DONT_FAKE_MONOTONIC: "1" };
}

export class Broker {
  // more: further lines of its configuration. secondsAgo: its clock is so far behind.
  constructor(more = [], secondsAgo = 0) {
    this.folder = mkdtempSync(join(tmpdir(), "skeinmq-dashboard-"));
    const token = join(this.folder, "token");
    const config = join(this.folder, "broker.yaml");
    writeFileSync(token, `${TOKEN}\n`);
    writeFileSync(`${token}-read`, READ_TOKEN);
    writeFileSync(`${token}-users`, USERS_TOKEN);
    const tokens = `[{name: desk, role: read, file: ${token}-read}, {name: provisioning, users: true, file: ${token}-users}]`;
    // The listener "closed" lets nobody in: it names no authenticator and refuses anonymous clients.
    writeFileSync(config, [
      "node: {id: mq-0}", `data_dir: ${this.folder}/data`, `admin: {listen: "127.0.0.1:0", token_file: ${token}, tokens: ${tokens}}`,
      "authentication: [{name: fleet, type: builtin}]", "authorization: {allow_without_rules: true}", "listeners:",
      '  - {url: "tcp://127.0.0.1:0", name: devices}', '  - {url: "ws://127.0.0.1:0", name: web}',
      '  - {url: "tcp://127.0.0.1:0", name: closed, allow_anonymous: false}',
      '  - {url: "tcp://127.0.0.1:0", name: fleet, authentication: [fleet]}', ...more, "",
    ].join("\n"));
    this.start(secondsAgo);
  }

  start(secondsAgo) {
    const log = openSync(this.logFile(), "w");
    const options = { stdio: ["ignore", log, log], env: { ...process.env, ...(secondsAgo ? clockBehind(secondsAgo) : {}) } };
    this.process = spawn(process.env.SKEINMQD, ["--config", join(this.folder, "broker.yaml"), "--shards", "2"], options);
    this.ended = new Promise((resolve) => this.process.once("exit", resolve));
  }

  logFile() {
    return join(this.folder, "log");
  }
  log() {
    return readFileSync(this.logFile(), "utf8");
  }
  async ready() {
    const found = await until(() => this.log().match(/admin\.ready address=(\S+)/), "admin.ready");
    this.url = `http://${found[1]}`;
    this.urls = await until(() => {
      const urls = [...this.log().matchAll(/listener\.ready url=(\S+)/g)].map((each) => each[1]);
      return urls.length === 4 && urls;
    }, "four listeners");
    await until(async () => (await fetch(`${this.url}/readyz`)).ok, "readyz");
    return this;
  }
  port(index) {
    return Number(this.urls[index].match(/:(\d+)/)[1]);
  }
  client(index, clientId, fields = {}) {
    return mqtt.connect(`mqtt://127.0.0.1:${this.port(index)}`, { clientId, protocolVersion: 5, reconnectPeriod: 0, ...fields });
  }
  ask(path, method = "GET", body = undefined) {
    return fetch(`${this.url}/api/v1/${path}`, { method, body, headers: { Authorization: `Bearer ${TOKEN}` } });
  }
  // It keeps its data, and gets new ports.
  async restart(secondsAgo = 0) {
    this.process.kill("SIGTERM");
    assert.equal(await this.ended, 0, this.log());
    this.start(secondsAgo);
    await this.ready();
  }
  async stop() {
    this.process.kill("SIGTERM");
    const code = await this.ended;
    const log = this.log();
    rmSync(this.folder, { recursive: true });
    assert.equal(code, 0, log);
  }
}
