// The tenant selector above every screen. It gives the screen its TenantScope, or says why the screen has none.
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { useAllowed, useIsCustomer } from "../lib/caller";
import { usePoll, useSettled } from "../lib/poll";
import { hashOf, type Route } from "../lib/route";
import { TenantContext, TenantScope } from "../lib/tenant_scope";
import { findTenant, hasTenants, listTenants } from "../lib/tenants";
import { FormDialog } from "./form_dialog";
import { Empty, Field, Loading, Pill, Problem, Title } from "./parts";

const OFFERED = 8;
const NARROWED = [
  "clients", "problems", "subscriptions", "events", "live", "retained", "pending", "queues", "explain", "trace", "users", "bans",
];

function isNarrowed({ screen, id, query }: Route): boolean {
  if (screen === "roles" || screen === "tenants") return id !== null; // a password rotation, or one tenant
  if (screen === "sql") return !query.name && !query.select; // an existing rule has its own topics
  return NARROWED.includes(screen);
}

function noteOf(route: Route): string {
  if (route.screen === "topics") return "On this screen, the login decides the tenant.";
  return isNarrowed(route) ? "" : `This screen covers the whole cluster, not only ${route.tenant}.`;
}

// A client, a user or a filter of one tenant means nothing in another, so a narrowed screen returns to its list.
function hashWith(route: Route, tenant: string): string {
  if (!isNarrowed(route) || route.screen === "roles") return hashOf(route.screen, route.id, { ...route.query, tenant });
  return hashOf(route.screen, route.screen === "tenants" ? tenant : null, { tenant });
}

function Picker({ route, close }: { route: Route; close: () => void }) {
  const mayList = useAllowed("GET tenants");
  const [name, setName] = useState("");
  const prefix = useSettled(name);
  const { data, error } = usePoll(`offered ${prefix}`, async (signal) =>
    (mayList ? listTenants({ prefix, limit: OFFERED }, signal) : null), 0);
  const submit = async () => {
    const first = mayList ? (await listTenants({ prefix: name, limit: 1 })).tenants[0]?.name : name;
    if (!first) throw new Error(`There is no tenant ${name}.`);
    location.hash = hashWith(route, first);
    close();
    return null;
  };
  return (
    <FormDialog title="Select a tenant" action="Select" submit={submit} close={close}>
      <Field id="select-tenant" label={mayList ? "Name begins with" : "Name"} value={name} onInput={setName} mono required />
      <Problem error={error} />
      <ul class="choices" aria-label="Choices">
        <li><a href={hashWith(route, "")} onClick={close}>Whole cluster</a></li>
        {data?.tenants.map((tenant) => (
          <li key={tenant.name}>
            <a href={hashWith(route, tenant.name)} onClick={close}>
              <span class="mono break">{tenant.name}</span> <span class="quiet clip">{tenant.note}</span>
            </a>
          </li>
        ))}
      </ul>
      {data?.tenants.length === 0 && <p class="small">No tenant matches.</p>}
      {data?.next && <p class="small">These are the first {OFFERED}. Type a name to find the others.</p>}
    </FormDialog>
  );
}

function Bar({ route, state }: { route: Route; state?: string }) {
  const [open, setOpen] = useState(false);
  const note = route.tenant && noteOf(route);
  return (
    <section class="tenant-bar row" aria-label="Scope">
      <button type="button" class={route.tenant ? "selector selected" : "selector"} aria-haspopup="dialog" onClick={() => setOpen(true)}>
        Tenant: <b>{route.tenant || "whole cluster"}</b>
      </button>
      {state && state !== "enabled" && <Pill tone="bad">{state}</Pill>}
      {state && route.screen !== "tenants" && <a href={hashOf("tenants", route.tenant)}>Usage and quotas</a>}
      {note && <span class="notice notice-warn" role="status">{note}</span>}
      {open && <Picker route={route} close={() => setOpen(false)} />}
    </section>
  );
}

function Missing({ route }: { route: Route }) {
  return (
    <>
      <Title>No such tenant</Title>
      <Empty><span class="break">There is no tenant {route.tenant}.</span> <a href={hashWith(route, "")}>Show the whole cluster</a></Empty>
    </>
  );
}

export function TenantSelector({ route, children }: { route: Route; children: ComponentChildren }) {
  const name = route.tenant;
  const selects = !useIsCustomer();
  // A token that manages only users cannot read tenants, and its screens need no topic prefix.
  const lookUp = useAllowed("GET tenants") && name !== "";
  const { data: exist } = usePoll("has tenants", hasTenants, 5_000, false);
  const { data, error } = usePoll(`selected ${name}`, async (signal) =>
    ({ tenant: lookUp ? await findTenant(name, signal) : undefined }), lookUp ? 5_000 : 0, false);
  const prefix = data?.tenant?.topic_prefix;
  const scope = useMemo(() => new TenantScope(name, prefix), [name, prefix]);
  const screen = () => {
    if (!isNarrowed(route)) return children;
    if (lookUp && !data) return error ? <Problem error={error} /> : <Loading />;
    if (lookUp && !data?.tenant) return <Missing route={route} />;
    return <TenantContext.Provider key={name} value={scope}>{children}</TenantContext.Provider>;
  };
  return <>{selects && (exist === true || name !== "") && <Bar route={route} state={data?.tenant?.state} />}{screen()}</>;
}
