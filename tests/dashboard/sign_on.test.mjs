// Single sign-on: the page, a real broker and a real OpenID provider.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { startBrowser, until, Visit } from "./browser.mjs";
import { AUDIENCE, Provider } from "./provider.mjs";

const folder = mkdtempSync(join(tmpdir(), "skeinmq-dashboard-"));
const config = join(folder, "broker.yaml");
const provider = new Provider();
let browser, broker, url;
let log = "";

function configure(audience) {
  const oidc = { issuer: provider.issuer, audience, client_id: "dashboard", roles: ["rita=read", "otto=operate", "ada=admin"] };
  writeFileSync(config, JSON.stringify({
    admin: { listen: "127.0.0.1:0", oidc }, data_dir: join(folder, "data"), reload: { watch: false },
    authentication: [{ name: "fleet", type: "builtin" }], listeners: [{ url: "tcp://127.0.0.1:0", authentication: ["fleet"] }],
  }));
}

async function reload(audience = AUDIENCE) {
  configure(audience);
  log = "";
  broker.kill("SIGHUP");
  await until(() => log.includes("config.reloaded"), "the reload");
}

before(async () => {
  await provider.listen();
  configure(AUDIENCE);
  broker = spawn(process.env.SKEINMQD, ["--config", config, "--shards", "2"]);
  for (const stream of [broker.stdout, broker.stderr]) stream.on("data", (text) => (log += text));
  url = `http://${(await until(() => log.match(/admin\.ready address=(\S+)/), "admin.ready"))[1]}`;
  await until(async () => (await fetch(`${url}/readyz`)).ok, "ready without the provider");
  provider.serve(`${url}/dashboard/`);
  await reload();
  browser = await startBrowser();
});

after(async () => {
  await browser?.close();
  provider.stop();
  broker.kill("SIGTERM");
  const [code] = await once(broker, "exit");
  rmSync(folder, { recursive: true });
  assert.equal(code, 0, log);
});

const press = (visit, name) => visit.page.getByRole("button", { name, exact: true }).click();
const tokenOf = (visit) => visit.page.evaluate(() => sessionStorage.getItem("skeinmq.token"));
const ask = (token, path, method = "GET") => fetch(`${url}/api/v1/${path}`, { method, headers: { Authorization: `Bearer ${token}` } });

async function begin(hash = "#/bans") {
  const visit = await Visit.open(browser, url, { hash });
  visit.allow(new URL(provider.issuer).host);
  visit.expect(/status of (401|403|404|503)|style-src 'none'/);
  await press(visit, "Use single sign-on");
  return visit;
}

async function signIn(name, hash) {
  const visit = await begin(hash);
  await visit.page.locator("[name=login]").fill(name);
  await visit.page.locator("[name=password]").fill("any");
  await press(visit, "Sign-in");
  await press(visit, "Continue");
  return visit;
}

test("each role has its buttons, and the log names the person", async () => {
  for (const [name, role] of [["rita", "read"], ["otto", "operate"], ["ada", "admin"]]) {
    const visit = await signIn(name);
    await visit.title("Bans");
    await visit.text(`Role ${role}`);
    assert.equal(visit.page.url(), `${url}/dashboard/#/bans`);
    assert.equal((await visit.buttons()).some((text) => /ban/i.test(text)), role !== "read");
    await visit.go("#/users", /Users|Not allowed/);
    assert.equal((await visit.buttons()).some((text) => /import/i.test(text)), role === "admin");
    assert.equal((await ask(await tokenOf(visit), "config/reload", "POST")).status, role === "read" ? 403 : 200);
    await until(() => log.includes(`oidc ${name}@example.com`), "the audit line");
    await visit.close();
  }
  const policy = (await fetch(`${url}/dashboard/`)).headers.get("Content-Security-Policy");
  assert.ok(policy.includes(`connect-src 'self' ${provider.issuer} ws: wss:;`), policy);
});

test("a person without a role stays out, and so does an answer to another flow", async () => {
  const visit = await signIn("guest");
  await visit.text("has no value in the claim 'groups'");
  assert.equal(await tokenOf(visit), null);
  assert.deepEqual(await visit.findings(), []);
  await visit.context.clearCookies();
  await press(visit, "Use single sign-on");
  await visit.page.locator("[name=login]").waitFor();
  await visit.page.goto(`${url}/dashboard/?code=x&state=another&iss=${provider.issuer}`);
  await visit.text(/failed: unexpected "state"/);
  await visit.close();
});

test("live topics end when the token expires; signing out ends the provider's session", async () => {
  provider.seconds = 4;
  const visit = await signIn("otto", "#/live");
  await visit.text("jwt: expired");
  for (const path of ["topics", "traces"]) assert.equal((await ask(await tokenOf(visit), path)).status, 401);
  provider.seconds = 600;
  await press(visit, "Use single sign-on");
  await visit.title(/Live/);
  await press(visit, "Sign out");
  await press(visit, "Yes, sign me out");
  await visit.title("Sign in");
  assert.equal(await tokenOf(visit), null);
  await press(visit, "Use single sign-on");
  await visit.page.locator("[name=login]").waitFor();
  await visit.close();
});

test("with ID tokens: a rotated key, and then an outage of the provider", async () => {
  await reload("dashboard");
  const early = await signIn("rita");
  await early.title("Bans");
  provider.serve(`${url}/dashboard/`);
  const late = await signIn("rita");
  await late.title("Bans");
  await early.text("jwt: unknown key");
  provider.stop();
  await reload("dashboard");
  await until(() => log.includes("keys.failed"), "the cause is in the log");
  assert.equal((await ask(await tokenOf(late), "bans")).status, 200);
  assert.equal((await ask(await tokenOf(early), "bans")).status, 503);
  early.expect(/ERR_CONNECTION_REFUSED/);
  await press(early, "Use single sign-on");
  await early.text("cannot be used");
  await Promise.all([early.close(), late.close()]);
});
