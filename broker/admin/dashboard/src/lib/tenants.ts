// The requests below /api/v1/tenants, and quotas as a form has them.
import { ask } from "./api";
import type { Tenant } from "./api_types";

export const QUOTAS = [
  { field: "max_connections", label: "Connections", size: false },
  { field: "max_sessions", label: "Sessions", size: false },
  { field: "publish_rate", label: "Messages a second", size: false },
  { field: "publish_bytes", label: "Bytes a second", size: true },
  { field: "max_queued_bytes", label: "Queued bytes", size: true },
  { field: "max_retained_bytes", label: "Retained bytes", size: true },
  { field: "max_users", label: "Users", size: false },
] as const;
export type Quota = (typeof QUOTAS)[number];

export const listTenants = (parameters: { prefix: string; limit: number; cursor?: string }, signal?: AbortSignal) =>
  ask("GET tenants", { parameters, signal });

export async function findTenant(name: string, signal?: AbortSignal): Promise<Tenant | undefined> {
  return (await listTenants({ prefix: name, limit: 1 }, signal)).tenants.find((tenant) => tenant.name === name);
}

// Asks only one node, and works with a token that manages only users. False for a tenant's own token.
export async function hasTenants(signal?: AbortSignal): Promise<boolean> {
  return (await ask("GET users", { parameters: { limit: 1 }, signal })).has_tenants ?? false;
}

const MAX_USER_PAGES = 10;

// The API has no such count, so the users are listed. `more`: the tenant has more than were counted.
export async function countUsers(tenant: string, signal: AbortSignal): Promise<{ users: number; more: boolean }> {
  let [users, cursor] = [0, ""];
  for (let pages = 0; pages < MAX_USER_PAGES && (pages === 0 || cursor); pages += 1) {
    const page = await ask("GET users", { parameters: { tenant, limit: 1_000, cursor }, signal });
    users += page.users.length;
    cursor = page.next ?? "";
  }
  return { users, more: cursor !== "" };
}

const UNITS = ["", "KiB", "MiB", "GiB", "TiB"];

// For a form: exact, and empty for no limit.
export function quotaText({ size }: Quota, value: number): string {
  if (value === 0) return "";
  const power = size ? UNITS.filter((_, each) => value % 1024 ** each === 0).length - 1 : 0;
  return `${value / 1024 ** power}${UNITS[power] ?? ""}`;
}

// Throws if the text is no amount.
export function parseQuota({ label, size }: Quota, text: string): number {
  const [, digits, unit = ""] = /^(\d+) ?(\w*)$/.exec(text.trim() || "0") ?? [];
  const power = (size ? UNITS : [""]).findIndex((each) => each.toLowerCase() === unit.toLowerCase());
  if (digits && power >= 0) return Number(digits) * 1024 ** power;
  throw new Error(`${label}: enter a whole number${size ? ", optionally with KiB, MiB, GiB or TiB" : ""}.`);
}
