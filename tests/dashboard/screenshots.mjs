// Pictures of the dashboard, light and dark, from a cluster of three real nodes. screenshots.sh runs it.
import { spawn } from "node:child_process";
import { mkdtempSync, openSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startBrowser, Visit } from "./browser.mjs";
import { Fleet } from "./fleet.mjs";

const NODES = ["mq-0", "mq-1", "mq-2"];
const CURVES_MS = 185_000; // what the charts show, and a little

async function freePorts(many) {
  const servers = await Promise.all(Array.from({ length: many }, () => new Promise((resolve) => {
    const server = createServer().listen(0, "127.0.0.1", () => resolve(server));
  })));
  const ports = servers.map((server) => server.address().port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}

function startNode(folder, index, ports) {
  const [mine, link, admin] = [0, 3, 6].map((from) => `127.0.0.1:${ports[from + index]}`);
  const peers = NODES.map((name, i) => `${name}=127.0.0.1:${ports[3 + i]}`).join(",");
  const log = openSync(join(folder, `${NODES[index]}.log`), "a");
  return spawn(process.env.SKEINMQD, [
    "--node-id", NODES[index], "--data-dir", join(folder, NODES[index]), "--listen", `tcp://${mine}`, "--admin-listen", admin,
    "--cluster-listen", link, "--peers", peers, "--set", "cluster.name=plants",
  ], { stdio: ["ignore", log, log] });
}

async function ready(admin) {
  for (;;) {
    const answer = await fetch(`http://127.0.0.1:${admin}/readyz`).catch(() => null);
    if (answer?.ok) return;
    await sleep(100);
  }
}

async function openPage(browser, admin) {
  const visit = await Visit.open(browser, `http://127.0.0.1:${admin}`, { scale: 2 });
  await visit.text("All 3 nodes serve");
  // What most systems have instead of the browser's own is as good to read as this one.
  await visit.page.evaluate(() => document.documentElement.style.setProperty("--sans", "Inter, system-ui, sans-serif"));
  const nodes = await visit.page.getByRole("region", { name: "Nodes", exact: true }).boundingBox();
  await visit.page.setViewportSize({ width: 1440, height: Math.ceil(nodes.y + nodes.height) + 14 });
  return visit;
}

const folder = mkdtempSync(join(tmpdir(), "skeinmq-pictures-"));
const ports = await freePorts(9);
const nodes = NODES.map((_, index) => startNode(folder, index, ports));
const ended = nodes.map((node) => new Promise((resolve) => node.once("exit", resolve)));
process.once("exit", () => nodes.forEach((node) => node.kill("SIGTERM")));
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
try {
  await Promise.all(ports.slice(6).map(ready));
  const fleet = new Fleet(ports.slice(0, 3));
  await fleet.start();
  console.log(`${fleet.devices.length} devices are connected; http://127.0.0.1:${ports[6]}/dashboard/`);
  const browser = await startBrowser();
  const visit = await openPage(browser, ports[6]);
  await sleep(CURVES_MS);
  for (const colorScheme of ["light", "dark"]) {
    await visit.page.emulateMedia({ colorScheme });
    await visit.page.screenshot({ path: join(process.argv[2], `dashboard-${colorScheme}.png`) });
  }
  await visit.close();
  await browser.close();
  await fleet.stop();
} finally {
  nodes.forEach((node) => node.kill("SIGTERM"));
  await Promise.all(ended);
  rmSync(folder, { recursive: true });
}
