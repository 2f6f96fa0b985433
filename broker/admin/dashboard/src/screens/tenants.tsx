// Tenants: what each one uses of its quotas, and the page of one tenant.
import type { ComponentChildren } from "preact";
import { useRef } from "preact/hooks";
import { ask, doneText } from "../lib/api";
import type { Tenant, Tenants } from "../lib/api_types";
import { useIsCustomer } from "../lib/caller";
import { bytes, count, rate } from "../lib/format";
import { useCursors, usePoll, useSettled } from "../lib/poll";
import { rateOf } from "../lib/rates";
import { hashOf, replaceQuery, type Route } from "../lib/route";
import { countUsers, listTenants } from "../lib/tenants";
import { ConfirmButton } from "../ui/confirm";
import { FormButton } from "../ui/form_dialog";
import { Empty, Facts, Field, Loading, Pill, Problem, Silent, Title } from "../ui/parts";
import { Below, NameLink, Pages, Table, type Column } from "../ui/table";
import { DeleteTenantForm, TenantForm } from "./tenant_forms";

const PAGE = 50;
const CHANGE = "PATCH tenants/{name}";

// The rates are null until there are two answers from the same nodes.
type Row = Tenant & Record<"messageRate" | "byteRate" | "hitRate", number | null>;

function useTenants(parameters: Parameters<typeof listTenants>[0]) {
  const last = useRef<(Tenants & { time: number }) | null>(null);
  return usePoll(`tenants ${JSON.stringify(parameters)}`, async (signal) => {
    const now = { ...(await listTenants(parameters, signal)), time: Date.now() };
    const before = last.current?.silent_nodes.join() === now.silent_nodes.join() ? last.current : undefined;
    last.current = now;
    const tenants = now.tenants.map((tenant): Row => {
      const old = before?.tenants.find((each) => each.name === tenant.name);
      const growth = (total: "messages_received" | "received_bytes" | "quota_hits") =>
        rateOf(old?.[total], tenant[total], now.time - (before?.time ?? 0));
      return { ...tenant, messageRate: growth("messages_received"), byteRate: growth("received_bytes"), hitRate: growth("quota_hits") };
    });
    return { ...now, tenants };
  }, 2_000);
}

function used(amount: number | null, quota: number, format: (value: number | null) => string) {
  return <>{format(amount)}<Below>{quota > 0 && `quota ${format(quota)}`}</Below></>;
}

function State({ row }: { row: Row }) {
  return row.state === "enabled" && row.hitRate ? <Pill tone="warn">at a quota</Pill> : <Pill>{row.state}</Pill>;
}

const FIGURES: Column<Row>[] = [
  { title: "Connections", number: true, cell: (row) => used(row.connections, row.max_connections, count) },
  { title: "Sessions", number: true, cell: (row) => used(row.sessions, row.max_sessions, count) },
  { title: "Messages/s", number: true, cell: (row) => used(row.messageRate, row.publish_rate, rate) },
  { title: "Bytes/s", number: true, cell: (row) => used(row.byteRate, row.publish_bytes, bytes) },
  { title: "Queued", number: true, cell: (row) => used(row.queued_bytes, row.max_queued_bytes, bytes) },
  { title: "Retained", number: true, cell: (row) => used(row.retained_bytes, row.max_retained_bytes, bytes) },
  {
    title: "Quota hits", number: true,
    cell: (row) => (row.quota_hits > 0 ? <a href={hashOf("problems", null, { tenant: row.name })}>{count(row.quota_hits)}</a> : "0"),
  },
  { title: "Dropped", number: true, cell: (row) => count(row.messages_dropped) },
];

const hashOfTenant = (name: string) => hashOf("tenants", name, { tenant: "" }); // the id selects it

const COLUMNS: Column<Row>[] = [
  { title: "Tenant", head: true, cell: (row) => <><NameLink href={hashOfTenant(row.name)} name={row.name} /><Below>{row.note}</Below></> },
  { title: "State", cell: (row) => <State row={row} /> },
  ...FIGURES,
];

const LEGEND = "The figures are those of all nodes together. A quota applies to each node. Hits and drops count since the nodes started.";

export function TenantsScreen({ route }: { route: Route }) {
  const typed = route.query.prefix ?? "";
  const prefix = useSettled(typed);
  const [cursors, setCursors] = useCursors(prefix);
  const { data, error } = useTenants({ prefix, limit: PAGE, cursor: cursors.at(-1) });
  const form = (close: () => void) => <TenantForm close={close} done={(name) => location.assign(hashOfTenant(name))} />;
  return (
    <>
      <Title aside={<FormButton needs={CHANGE} label="Add a tenant" primary form={form} />}>Tenants</Title>
      <p class="quiet">{LEGEND}</p>
      <form class="filters" role="search" aria-label="Tenants" onSubmit={(event) => event.preventDefault()}>
        <Field id="prefix" label="Name begins with" value={typed} onInput={(value) => replaceQuery(route, { prefix: value })} mono />
      </form>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data?.tenants.length === 0 && (
        <Empty>{prefix ? "No tenant matches." : "There are no tenants. A tenant has its own topics, client ids, users and quotas."}</Empty>
      )}
      {data && data.tenants.length > 0 && <Table cards label="Tenants" columns={COLUMNS} rows={data.tenants} keyOf={(row) => row.name} />}
      {data && <Pages cursors={cursors} next={data.next} turn={setCursors} />}
    </>
  );
}

function Actions({ tenant, done }: { tenant: Tenant; done: () => void }) {
  const { name, disabled, configured, state } = tenant;
  const verb = disabled ? "Enable" : "Disable";
  const deletion = (close: () => void) => <DeleteTenantForm tenant={tenant} close={close} />;
  const toggle = async () => doneText(
    `The tenant ${name} is ${disabled ? "enabled" : "disabled"}.`,
    await ask(CHANGE, { parameters: { name }, body: { disabled: !disabled }, revision: "*" }),
  );
  return (
    <div class="row">
      {!configured && state !== "deleting" && (
        <>
          <FormButton needs={CHANGE} label="Edit" form={(close) => <TenantForm tenant={tenant} close={close} done={done} />} />
          <ConfirmButton
            needs={CHANGE} label={verb} question={`${verb} the tenant ${name}?`} danger={!disabled} act={toggle} done={done}
            text={disabled ? "Its clients can log in again." : "Its clients are disconnected, and cannot log in. Its data stays."}
          />
        </>
      )}
      {(!configured || state !== "enabled") && <FormButton needs="DELETE tenants/{name}" label="Delete" danger form={deletion} />}
    </div>
  );
}

function Users({ tenant }: { tenant: Tenant }) {
  const { data } = usePoll("users", (signal) => countUsers(tenant.name, signal), 30_000, false);
  return <>{data?.more && "more than "}{used(data?.users ?? null, tenant.max_users, count)}</>;
}

const factsOf = (row: Row, customer: boolean): [string, ComponentChildren][] => [
  ["State", <State key="state" row={row} />],
  ...FIGURES.map(({ title, cell }): [string, ComponentChildren] => [title, cell(row)]),
  ["Users", <Users key={row.name} tenant={row} />],
  ["Back ends see its topics below", <code key="topics">{row.topic_prefix}</code>],
  ["Its users log in as", <code key="users">{row.name}:NAME</code>],
  ...(customer ? [] : [["Note", row.note || "–"] as [string, string]]),
];

export function TenantScreen({ name }: { name: string }) {
  const { data, error, refresh } = useTenants({ prefix: name, limit: 1 });
  const customer = useIsCustomer();
  const row = data?.tenants.find((each) => each.name === name);
  return (
    <>
      {!customer && <a class="back" href={hashOf("tenants", null, { tenant: "" })}>All tenants</a>}
      <Title aside={row && <Actions tenant={row} done={refresh} />}><span class="mono break">{name}</span></Title>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!row && !error && <Loading />}
      {row?.state === "deleting" && <p class="notice notice-warn">The deletion is not finished. Press Delete to continue it.</p>}
      {row?.configured && <p class="quiet">This tenant is in the configuration, so change it there. To delete it, disable it first.</p>}
      {row && <div class="panel"><Facts rows={factsOf(row, customer)} /></div>}
      <p class="quiet">{LEGEND}</p>
      <p class="row links">
        <a href={hashOf("clients")}>Its clients</a>
        <a href={hashOf("problems")}>Its problems</a>
        <a href={hashOf("users")}>Its users</a>
        <a href={hashOf(customer ? "retained" : "live")}>Its topics</a>
      </p>
    </>
  );
}
