// The real servers that connectors talk to. servers.py runs them, and they end with this process at the latest.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const pathOf = (relative) => fileURLToPath(new URL(relative, import.meta.url));

// Each server has its address, its password, and call(method, ...arguments) for the methods of its Python class. One call at a time.
export async function startServers() {
  const env = { ...process.env, PYTHONPATH: ["..", "../integration", "../conformance"].map(pathOf).join(":"), CONFORMANCE_DEADLINE: "60" };
  const child = spawn("/usr/bin/python3", [pathOf("servers.py")], { env, stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(child, "exit");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const next = async () => JSON.parse((await lines.next()).value ?? assert.fail("servers.py has ended"));
  const callerOf = (name) => async (...call) => {
    child.stdin.write(`${JSON.stringify([name, ...call])}\n`);
    const { value, error } = await next();
    assert.ifError(error);
    return value;
  };
  const servers = Object.entries(await next()).map(([name, facts]) => [name, { ...facts, call: callerOf(name) }]);
  const stop = async () => {
    child.stdin.end();
    assert.deepEqual(await ended, [0, null]);
  };
  return { ...Object.fromEntries(servers), stop };
}
