// Single sign-on: the page, a real broker and a real OpenID provider.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request as forward } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, beforeEach, test } from "node:test";
import { startBrowser, until, Visit } from "./browser.mjs";
import { AUDIENCE, Provider } from "./provider.mjs";

const folder = mkdtempSync(join(tmpdir(), "skeinmq-dashboard-"));
const config = join(folder, "broker.yaml");
const provider = new Provider();
let browser, broker, url, proxyUrl;
let log = "";

// Like nginx by default, it replaces the Host. It removes /removed from a path, and leaves /tools/mq to admin.base_path.
const proxy = createServer((request, response) => {
  if (!/^\/(removed|tools\/mq)\b/.test(request.url)) return response.writeHead(404).end();
  const headers = { ...request.headers, host: new URL(url).host };
  const onward = forward(url + request.url.replace(/^\/removed/, ""), { method: request.method, headers }, (answer) => {
    answer.pipe(response.writeHead(answer.statusCode, answer.headers));
  });
  request.pipe(onward.on("error", () => response.destroy()));
});

function configure(audience) {
  const oidc = { issuer: provider.issuer, audience, client_id: "dashboard", roles: ["rita=read", "otto=operate", "ada=admin"] };
  writeFileSync(config, JSON.stringify({
    admin: { listen: "127.0.0.1:0", base_path: "/tools/mq", oidc }, data_dir: join(folder, "data"), reload: { watch: false },
    authentication: [{ name: "fleet", type: "builtin" }], listeners: [{ url: "tcp://127.0.0.1:0", authentication: ["fleet"] }],
  }));
}

async function reload(audience = AUDIENCE) {
  configure(audience);
  log = "";
  broker.kill("SIGHUP");
  await until(() => log.includes("config.reloaded"), "the reload");
}

const policyOfPage = async () => (await fetch(`${url}/dashboard/`)).headers.get("Content-Security-Policy");

before(async () => {
  await provider.listen();
  configure(AUDIENCE);
  broker = spawn(process.env.SKEINMQD, ["--config", config, "--shards", "2"]);
  for (const stream of [broker.stdout, broker.stderr]) stream.on("data", (text) => (log += text));
  url = `http://${(await until(() => log.match(/admin\.ready address=(\S+)/), "admin.ready"))[1]}`;
  await until(async () => (await fetch(`${url}/readyz`)).ok, "ready without the provider");
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  proxyUrl = `http://127.0.0.1:${proxy.address().port}`;
  provider.serve(...[url, `${proxyUrl}/removed`, `${proxyUrl}/tools/mq`].map((root) => `${root}/dashboard/`));
  await reload();
  // A page may ask only the origins that the node has found in the provider's discovery document.
  await until(async () => (await policyOfPage()).includes(provider.endpoints), "the node knows the provider's endpoints");
  browser = await startBrowser();
});

beforeEach(() => Object.assign(provider, { seconds: 600, renews: true, asked: [] }));

after(async () => {
  await browser?.close();
  provider.stop();
  proxy.close();
  proxy.closeAllConnections();
  broker.kill("SIGTERM");
  const [code] = await once(broker, "exit");
  rmSync(folder, { recursive: true });
  assert.equal(code, 0, log);
});

const press = (visit, name) => visit.page.getByRole("button", { name, exact: true }).click();
const tokenOf = (visit) => visit.page.evaluate(() => sessionStorage.getItem("skeinmq.token"));
const ask = (token, path, method = "GET") => fetch(`${url}/api/v1/${path}`, { method, headers: { Authorization: `Bearer ${token}` } });

const askedAt = (path) => provider.asked.filter((each) => each.pathname === path);
const sessionOf = (visit) => visit.page.evaluate(() => JSON.parse(sessionStorage.getItem("skeinmq.session")));
const asClient = (path, fields) =>
  fetch(provider.endpoints + path, { method: "POST", body: new URLSearchParams({ client_id: "dashboard", ...fields }) });

async function outlivesItsToken(visit) {
  const first = await tokenOf(visit);
  await until(async () => (await ask(first, "whoami")).status === 401, "the first token has expired");
  await visit.go("#/clients", "Clients");
  await until(async () => (await ask(await tokenOf(visit), "whoami")).ok, "the page has a valid token");
  assert.equal(await visit.page.locator(".sign-in").count(), 0);
}

async function begin(hash = "#/bans", root = url) {
  const visit = await Visit.open(browser, root, { hash });
  for (const origin of [provider.issuer, provider.endpoints]) visit.allow(new URL(origin).host);
  visit.expect(/status of (401|403|404|503)|style-src 'none'/);
  await press(visit, "Use single sign-on");
  return visit;
}

async function signIn(name, hash, root) {
  const visit = await begin(hash, root);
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
  const policy = await policyOfPage();
  assert.ok(policy.includes(`connect-src 'self' ${[provider.issuer, provider.endpoints].sort().join(" ")} ws: wss:;`), policy);
  assert.equal(askedAt("/auth")[0].searchParams.get("audience"), AUDIENCE);
});

test("a person without a role stays out, and so does an answer to another flow", async () => {
  const visit = await signIn("guest");
  await visit.text(/has no value in the claim 'groups'.* groups \["guest"\]/);
  assert.equal(await tokenOf(visit), null);
  assert.deepEqual(await visit.findings(), []);
  await press(visit, "Use single sign-on"); // asks for another account, although the provider has a session
  await visit.page.locator("[name=login]").waitFor();
  await visit.page.goto(`${url}/dashboard/?code=x&state=another&iss=${provider.issuer}`);
  await visit.text(/failed: unexpected "state"/);
  await visit.close();
});

test("without a refresh token, live topics end when the token expires", async () => {
  Object.assign(provider, { seconds: 4, renews: false });
  const visit = await signIn("otto", "#/live");
  await visit.text(/(no refresh token.*|failed: )jwt: expired/); // on a busy machine, already during the sign-in
  for (const path of ["topics", "traces"]) assert.equal((await ask(await tokenOf(visit), path)).status, 401);
  provider.seconds = 600;
  await press(visit, "Use single sign-on");
  await visit.title(/Live/);
  await visit.close();
});

test("the page outlives its token, also after a time away, until the provider refuses", async () => {
  provider.seconds = 8;
  const visit = await signIn("otto");
  await visit.title("Bans");
  await outlivesItsToken(visit);
  await visit.page.goto(`${url}/livez`);
  await until(async () => (await ask(await tokenOf(visit), "whoami")).status === 401, "it expires while the page is away");
  await visit.page.goto(`${url}/dashboard/#/bans`);
  await visit.title("Bans");
  visit.expect(/status of 400/);
  await asClient("/token/revocation", { token: (await sessionOf(visit)).refreshToken });
  await visit.text(/cannot be renewed: grant request is invalid.*jwt: expired/);
  await visit.close();
});

test("signing out revokes the refresh token and ends the provider's session", async () => {
  const visit = await signIn("otto");
  await visit.title("Bans");
  const { refreshToken } = await sessionOf(visit);
  await press(visit, "Sign out");
  await visit.page.getByRole("button", { name: "Yes, sign me out" }).waitFor();
  assert.equal((await asClient("/token", { grant_type: "refresh_token", refresh_token: refreshToken })).status, 400);
  await press(visit, "Yes, sign me out");
  await visit.title("Sign in");
  assert.deepEqual([await tokenOf(visit), await sessionOf(visit)], [null, null]);
  const logout = askedAt("/session/end")[0].searchParams;
  assert.deepEqual([logout.get("client_id"), logout.get("logout_uri")], ["dashboard", `${url}/dashboard/`], "for Amazon Cognito");
  await visit.page.evaluate(() => sessionStorage.removeItem("skeinmq.ask_who")); // or the form proves nothing
  await press(visit, "Use single sign-on");
  await visit.page.locator("[name=login]").waitFor();
  await visit.close();
});

test("below a path that a proxy removes or keeps, each with a token of its own", async () => {
  for (const [path, other] of [["/removed/", "/tools/mq"], ["/tools/mq", "/removed/"]]) {
    const root = proxyUrl + path.replace(/\/$/, "");
    const visit = await signIn("ada", "#/bans", root);
    await visit.title("Bans");
    await visit.page.goto(`${proxyUrl}${path}#/config`);
    await visit.title("Configuration");
    assert.equal(visit.page.url(), `${root}/dashboard/#/config`);
    await visit.go("#/bans", "Bans");
    log = "";
    await press(visit, "Add a ban");
    await visit.page.locator("#ban-name").fill("intruder");
    await press(visit, "Ban");
    await until(() => /operator="oidc ada@example.com".*method=POST path=\/api\/v1\/bans status=20/.test(log), "the ban");
    await visit.page.goto(proxyUrl + other);
    await visit.title("Sign in");
    await visit.close();
  }
});

test("ID tokens are renewed too, and no audience is asked for", async () => {
  await reload("dashboard");
  provider.seconds = 8;
  const visit = await signIn("rita");
  await visit.title("Bans");
  assert.equal(askedAt("/auth")[0].searchParams.has("audience"), false);
  await outlivesItsToken(visit);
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
