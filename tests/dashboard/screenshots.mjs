// Takes one picture of the dashboard on this machine's default port: screenshots.mjs FOLDER NAME. screenshots.py runs it.
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startBrowser, Visit } from "./browser.mjs";

const CLUSTER = ".panel:has-text('rings: share of')";
// A picture waits for `text`, and lets the charts fill for `seconds`. It reaches from the element `first` to the element `last`.
const PICTURES = {
  "dashboard": { text: "node-2", first: "body", last: "[aria-label=Nodes]", width: 1440, themes: true, seconds: 200 },
  "demo-device": { hash: "#/clients/sensor-7", text: "became dead letters", first: "h1", last: "main .panel" },
  "tutorial-connectors": { hash: "#/connectors", text: "readings", first: "h1", last: "main table" },
  "tutorial-device": {
    hash: "#/clients/sensor-1", text: "acknowledged", first: "h2:text('Subscriptions')", last: "tr:has-text('acknowledged')",
  },
  "tutorial-cluster": { text: "All 3 nodes serve", first: CLUSTER, last: CLUSTER },
};
const MARGIN = 11;

const [folder, name] = process.argv.slice(2);
const { hash, text, first, last, width = 1200, themes, seconds = 0 } = PICTURES[name];
const browser = await startBrowser();
try {
  const visit = await Visit.open(browser, "http://127.0.0.1:9883", { hash, viewport: { width, height: 1400 }, scale: 1.5 });
  await visit.text(text);
  // What most systems have instead of the browser's own is as good to read as this one.
  await visit.page.evaluate(() => document.documentElement.style.setProperty("--sans", "Inter, system-ui, sans-serif"));
  await sleep(seconds * 1000);
  const [from, to] = await Promise.all([first, last].map((selector) => visit.page.locator(selector).first().boundingBox()));
  const [x, y] = [from.x, from.y].map((edge) => Math.max(0, edge - MARGIN));
  const right = Math.max(from.x + from.width, to.x + to.width + MARGIN);
  const clip = { x, y, width: right - x, height: to.y + to.height + MARGIN - y };
  for (const colorScheme of themes ? ["light", "dark"] : ["light"]) {
    await visit.page.emulateMedia({ colorScheme });
    await visit.page.screenshot({ path: join(folder, themes ? `${name}-${colorScheme}.png` : `${name}.png`), clip });
  }
  await visit.close();
} finally {
  await browser.close();
}
