// Where in the page one is: the part of the address after '#', as "#/clients/ID?tenant=acme&prefix=a".
import { useEffect, useState } from "preact/hooks";
import { queueOfSession, streamOfSession } from "./work_queues";

export interface Route {
  screen: string;
  id: string | null;
  tenant: string; // the selected one; empty: the whole cluster
  query: Record<string, string>; // without the tenant
}

export function parseRoute(hash: string): Route {
  const [path = "", query = ""] = hash.replace(/^#\/?/, "").split(/\?(.*)/s);
  const [screen = "", ...rest] = path.split("/");
  let id: string | null = null;
  try {
    id = rest.length ? decodeURIComponent(rest.join("/")) : null;
  } catch {
    id = rest.join("/"); // typed by hand
  }
  const { tenant = "", ...filters } = Object.fromEntries(new URLSearchParams(query));
  const route = { screen: screen || "overview", id: id || null, tenant: tenant.trim(), query: filters };
  if (screen === "tenants" && id) return { ...route, tenant: id };
  const stream = screen === "clients" && streamOfSession(id ?? "");
  if (stream) return { ...route, screen: "streams", id: stream };
  const queue = screen === "clients" && queueOfSession(id ?? "");
  return queue ? { ...route, screen: "queues", id: queue } : route;
}

// Tests of single parts have no location.
export const selectedTenant = () => (typeof location === "undefined" ? "" : parseRoute(location.hash).tenant);

// The link stays in the selected tenant, unless `query` names another one, or "" for the whole cluster.
export function hashOf(screen: string, id?: string | null, query: Record<string, string> = {}): string {
  const filled = Object.entries({ tenant: selectedTenant(), ...query }).filter(([, value]) => value !== "");
  const text = new URLSearchParams(filled).toString();
  return `#/${screen}${id ? `/${encodeURIComponent(id)}` : ""}${text ? `?${text}` : ""}`;
}

export function useRoute(): Route {
  const [route, setRoute] = useState(() => parseRoute(location.hash));
  useEffect(() => {
    const changed = () => setRoute(parseRoute(location.hash));
    addEventListener("hashchange", changed);
    return () => removeEventListener("hashchange", changed);
  }, []);
  return route;
}

// Filters as they are typed: the address says them, the way back does not go through each letter.
export function replaceQuery(route: Route, query: Record<string, string>): void {
  history.replaceState(null, "", hashOf(route.screen, route.id, query));
  dispatchEvent(new HashChangeEvent("hashchange"));
}
