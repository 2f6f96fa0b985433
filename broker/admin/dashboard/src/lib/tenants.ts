// The requests below /api/v1/tenants; docs/openapi.json describes their fields.
import { ask, segment } from "./api";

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

export interface Tenant extends Record<Quota["field"], number> {
  name: string;
  state: "enabled" | "disabled" | "deleting";
  disabled: boolean;
  configured: boolean;
  note: string;
  topic_prefix: string;
  connections: number;
  sessions: number;
  queued_bytes: number;
  retained_bytes: number;
  messages_received: number;
  received_bytes: number;
  messages_dropped: number;
  quota_hits: number;
}

export interface TenantList {
  tenants: Tenant[];
  next: string | null;
  silent_nodes: string[];
}

export const tenantPath = (name: string) => `tenants/${segment(name)}`;

export const listTenants = (parameters: { prefix: string; limit: number; cursor?: string }, signal?: AbortSignal) =>
  ask<TenantList>("tenants", { parameters, signal });

export async function findTenant(name: string, signal?: AbortSignal): Promise<Tenant | undefined> {
  return (await listTenants({ prefix: name, limit: 1 }, signal)).tenants.find((tenant) => tenant.name === name);
}

// Asks only one node, and works with a token that manages only users. False for a tenant's own token.
export async function hasTenants(signal?: AbortSignal): Promise<boolean> {
  return (await ask<{ has_tenants?: boolean }>("users", { parameters: { limit: 1 }, signal })).has_tenants ?? false;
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
