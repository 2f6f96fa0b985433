// Pictures of the dashboard, light and dark, from a cluster of three real nodes. screenshots.sh runs it.
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startBrowser, Visit } from "./browser.mjs";
import { Cluster } from "./cluster.mjs";
import { Fleet } from "./fleet.mjs";

const CURVES_MS = 185_000; // what the charts show, and a little

async function openPage(browser, url) {
  const visit = await Visit.open(browser, url, { scale: 2 });
  await visit.text("All 3 nodes serve");
  // What most systems have instead of the browser's own is as good to read as this one.
  await visit.page.evaluate(() => document.documentElement.style.setProperty("--sans", "Inter, system-ui, sans-serif"));
  const nodes = await visit.page.getByRole("region", { name: "Nodes", exact: true }).boundingBox();
  await visit.page.setViewportSize({ width: 1440, height: Math.ceil(nodes.y + nodes.height) + 14 });
  return visit;
}

const cluster = new Cluster();
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
try {
  await cluster.start();
  const fleet = new Fleet(cluster.ports);
  await fleet.start();
  console.log(`${fleet.devices.length} devices are connected; ${cluster.url}/dashboard/`);
  const browser = await startBrowser();
  const visit = await openPage(browser, cluster.url);
  await sleep(CURVES_MS);
  for (const colorScheme of ["light", "dark"]) {
    await visit.page.emulateMedia({ colorScheme });
    await visit.page.screenshot({ path: join(process.argv[2], `dashboard-${colorScheme}.png`) });
  }
  await visit.close();
  await browser.close();
  await fleet.stop();
} finally {
  await cluster.stop();
}
