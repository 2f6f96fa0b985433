// Tenants: what each one uses, and the way to its clients, users and topics.
import { ask } from "../lib/api";
import { bytes, count } from "../lib/format";
import { useCursors, usePoll, useSettled } from "../lib/poll";
import { hashOf, replaceQuery, type Route } from "../lib/route";
import type { Tenant, TenantList } from "../lib/types";
import { Empty, Field, Loading, Pill, Problem, Silent, Title } from "../ui/parts";
import { Below, NameLink, Pages, Table, type Column } from "../ui/table";

const PAGE = 50;

function used(amount: number, quota: number, format: (value: number) => string) {
  return <>{format(amount)}<Below>{quota > 0 && `quota ${format(quota)}`}</Below></>;
}

function Links({ tenant }: { tenant: Tenant }) {
  const filter = `${tenant.topic_prefix}#`;
  return (
    <div class="row">
      <a href={hashOf("users", null, { tenant: tenant.name })}>Users</a>
      <a href={hashOf("live", null, { filter })}>Topics</a>
      <a href={hashOf("retained", null, { filter })}>Retained</a>
      <a href={hashOf("problems", null, { search: `$tenant/${tenant.name}:` })}>Problems</a>
    </div>
  );
}

const COLUMNS: Column<Tenant>[] = [
  { title: "Tenant", head: true, cell: (row) => <NameLink href={hashOf("clients", null, { tenant: row.name })} name={row.name} /> },
  { title: "State", class: "words", cell: (row) => <><Pill>{row.state}</Pill><Below>{row.note}</Below></> },
  { title: "Connections", number: true, cell: (row) => used(row.connections, row.max_connections, count) },
  { title: "Sessions", number: true, cell: (row) => used(row.sessions, row.max_sessions, count) },
  { title: "Queued", number: true, cell: (row) => used(row.queued_bytes, row.max_queued_bytes, bytes) },
  { title: "Retained", number: true, cell: (row) => used(row.retained_bytes, row.max_retained_bytes, bytes) },
  { title: "Dropped", number: true, cell: (row) => count(row.messages_dropped) },
  { title: "Show", cell: (row) => <Links tenant={row} /> },
];

export function TenantsScreen({ route }: { route: Route }) {
  const typed = route.query.prefix ?? "";
  const prefix = useSettled(typed);
  const [cursors, setCursors] = useCursors(prefix);
  const parameters = { prefix, limit: PAGE, cursor: cursors[cursors.length - 1] };
  const { data, error } = usePoll(`tenants ${prefix} ${parameters.cursor}`, (signal) =>
    ask<TenantList>("tenants", { parameters, signal }), 2_000);
  return (
    <>
      <Title>Tenants</Title>
      <p class="quiet">The figures are those of all nodes together. A quota applies to each node.</p>
      <form class="filters" role="search" aria-label="Tenants" onSubmit={(event) => event.preventDefault()}>
        <Field id="prefix" label="Name begins with" value={typed} onInput={(value) => replaceQuery(route, { prefix: value })} mono />
      </form>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data?.tenants.length === 0 && <Empty>No tenant matches. <code>skeinmqctl tenants set NAME</code> adds one.</Empty>}
      {data && data.tenants.length > 0 && <Table cards label="Tenants" columns={COLUMNS} rows={data.tenants} keyOf={(row) => row.name} />}
      {data && <Pages cursors={cursors} next={data.next} turn={setCursors} />}
    </>
  );
}
