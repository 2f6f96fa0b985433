// A cluster of three real nodes on loopback, with its data in a temporary folder.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "./browser.mjs";

const NODES = ["mq-0", "mq-1", "mq-2"];

// Null if the port is taken.
function listenOn(port) {
  const server = createServer().unref();
  return new Promise((resolve) => server.once("error", () => resolve(null)).listen(port, "127.0.0.1", () => resolve(server)));
}

// Below the range from which the system picks ports, so that no connection takes one before its node starts.
// The first port of a hundred stays bound, which keeps the tests of other files away from them.
async function freePorts(many) {
  let port = 10_000;
  while (!(await listenOn(port))) port += 100;
  const ports = [];
  for (port += 1; ports.length < many; port += 1) {
    const server = await listenOn(port);
    if (!server) continue;
    await new Promise((resolve) => server.close(resolve));
    ports.push(port);
  }
  return ports;
}

export class Cluster {
  folder = mkdtempSync(join(tmpdir(), "skeinmq-dashboard-"));
  nodes = [];

  // settings: keys of each node's configuration. listener: keys of its MQTT listener.
  async start(settings = {}, listener = {}) {
    const ports = await freePorts(9);
    const [mqtt, links, admins] = [0, 3, 6].map((from) => ports.slice(from, from + 3).map((port) => `127.0.0.1:${port}`));
    const peers = NODES.map((name, index) => `${name}=${links[index]}`).join(",");
    this.ports = ports.slice(0, 3);
    this.url = `http://${admins[0]}`;
    this.nodes = NODES.map((name, index) => this.startNode(
      name, { ...settings, listeners: [{ name: "devices", url: `tcp://${mqtt[index]}`, ...listener }] },
      ["--admin-listen", admins[index], "--cluster-listen", links[index], "--peers", peers, "--set", "cluster.name=plants"],
    ));
    process.once("exit", () => this.nodes.forEach(({ child }) => child.kill("SIGKILL")));
    for (const [index, { child, logFile }] of this.nodes.entries()) {
      await until(async () => {
        assert.equal(child.exitCode, null, readFileSync(logFile, "utf8"));
        return (await fetch(`http://${admins[index]}/readyz`).catch(() => null))?.ok;
      }, `${NODES[index]} is ready`);
    }
  }

  startNode(name, settings, flags) {
    const [data, config, logFile] = ["", ".yaml", ".log"].map((ending) => join(this.folder, name + ending));
    writeFileSync(config, JSON.stringify(settings));
    const log = openSync(logFile, "a");
    const all = ["--config", config, "--node-id", name, "--data-dir", data, "--shards", "2", ...flags];
    const child = spawn(process.env.SKEINMQD, all, { stdio: ["ignore", log, log] });
    return { child, logFile, ended: new Promise((resolve) => child.once("exit", resolve)) };
  }

  // With a body it is a POST.
  async ask(path, body) {
    const answer = await fetch(`${this.url}/api/v1/${path}`, body && { method: "POST", body: JSON.stringify(body) });
    const text = await answer.text();
    assert.ok(answer.ok, `${path}: ${text}`);
    return JSON.parse(text);
  }

  async stop() {
    this.nodes.forEach(({ child }) => child.kill("SIGKILL"));
    await Promise.all(this.nodes.map(({ ended }) => ended));
    rmSync(this.folder, { recursive: true });
  }
}
