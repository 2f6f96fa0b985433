// Sessions and connections of the whole cluster: filters, pages, and the way to one of them.
import { ask } from "../lib/api";
import type { Client } from "../lib/api_types";
import { useIsCustomer } from "../lib/caller";
import { ago, bytes, count } from "../lib/format";
import { useCursors, usePoll, useSettled } from "../lib/poll";
import { endReason } from "../lib/reasons";
import type { ParametersOf } from "../lib/requests";
import { hashOf, replaceQuery, type Route } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { OwnUser } from "../ui/own_names";
import { Choice, Empty, Field, Loading, optionOf, Pill, Problem, Silent, Title } from "../ui/parts";
import { Below, ClientLink, Pages, Table, type Column } from "../ui/table";
import { ProblemTable, useProblems } from "./problems";

const PAGE = 50;

const placeOf = (seen?: Pick<Client, "node" | "listener"> | null) => [seen?.node, seen?.listener].filter(Boolean).join(", ");

// An offline client's row has what was last known of it.
const columnsOf = (faulty: Set<string>): Column<Client>[] => [
  { title: "Client id", head: true, cell: (row) => <ClientLink id={row.client_id} /> },
  {
    title: "State", class: "words",
    cell: (row) => (
      <>
        <Pill tone={faulty.has(row.client_id) ? "warn" : undefined}>{row.connected ? "connected" : "offline"}</Pill>
        <Below>{faulty.has(row.client_id) && "has a problem"}</Below>
        <Below>{ago(row.connected_at ?? row.last_seen?.disconnected_at)}</Below>
        <Below>{row.last_seen && endReason(row.last_seen.reason)}</Below>
      </>
    ),
  },
  { title: "User", wide: true, class: "name", cell: (row) => row.username && <OwnUser name={row.username} /> },
  {
    title: "Address", wide: true, class: "address",
    cell: (row) => (
      <>
        <span class="mono">{row.address ?? row.last_seen?.address ?? "–"}</span>
        <Below>{row.connected ? placeOf(row) : placeOf(row.last_seen) && `last on ${placeOf(row.last_seen)}`}</Below>
      </>
    ),
  },
  { title: "Published", number: true, cell: (row) => <span title={bytes(row.bytes_in)}>{count(row.messages_in)}</span> },
  { title: "Received", number: true, cell: (row) => <span title={bytes(row.bytes_out)}>{count(row.messages_out)}</span> },
  { title: "Queued", number: true, cell: (row) => <span title={bytes(row.queued_bytes)}>{count(row.queued_messages)}</span> },
];

const ORDERS: [NonNullable<ParametersOf<"GET clients">["order"]> | "", string][] = [
  ["", "Client id"], ["queued", "Longest queue"], ["traffic", "Most traffic"], ["messages_in", "Most published"],
  ["messages_out", "Most received"],
];

// A device whose login is refused has no session, so the list of sessions cannot find it.
function MatchingProblems({ search }: { search: string }) {
  const { data } = useProblems({ search, limit: 5 });
  if (!data?.clients.length) return null;
  return (
    <>
      <h2>Matches with problems{data.truncated && <> (<a href={hashOf("problems", null, { search })}>show all</a>)</>}</h2>
      <ProblemTable clients={data.clients} />
    </>
  );
}

function Filters({ route, nodes }: { route: Route; nodes: string[] }) {
  const tenant = useTenant();
  const query = route.query;
  const seesNodes = !useIsCustomer();
  const set = (name: string) => (value: string) => replaceQuery(route, { ...query, [name]: value });
  return (
    <form class="filters" role="search" aria-label="Clients" onSubmit={(event) => event.preventDefault()}>
      <Field id="search" label="Id, user or address" value={query.search ?? ""} onInput={set("search")} mono />
      {query.prefix && <Field id="prefix" label="Client id begins with" value={query.prefix} onInput={set("prefix")} mono />}
      {query.username && <Field id="username" label="Exactly this user" value={tenant.ownUser(query.username)} onInput={set("username")} />}
      {seesNodes && <Field id="listener" label="Listener" value={query.listener ?? ""} onInput={set("listener")} />}
      <Choice
        id="connected" label="State" value={query.connected ?? ""} onInput={set("connected")}
        options={[["", "All"], ["true", "Connected"], ["false", "Offline"]]}
      />
      {seesNodes && (
        <Choice
          id="node" label="Node" value={query.node ?? ""} onInput={set("node")}
          options={[["", "All"], ...nodes.map((node): [string, string] => [node, node])]}
        />
      )}
      <Choice id="order" label="Sort by" value={query.order ?? ""} onInput={set("order")} options={ORDERS} />
    </form>
  );
}

export function ClientsScreen({ route, nodes }: { route: Route; nodes: string[] }) {
  const tenant = useTenant();
  const filters = useSettled(JSON.stringify(route.query));
  const [cursors, setCursors] = useCursors(filters);
  const cursor = cursors[cursors.length - 1] ?? "";
  const { search, order, prefix: begins, username, listener, connected, node } = JSON.parse(filters) as Record<string, string>;
  const prefix = tenant.wholeId(begins) || tenant.idPrefix;
  const parameters = {
    search, prefix, username: tenant.wholeUser(username), listener, node, limit: PAGE, cursor,
    by_last_connection: node || listener ? true : undefined,
    order: optionOf(ORDERS, order) || undefined, connected: connected ? connected === "true" : undefined,
  };
  const { data, error } = usePoll(`clients ${filters} ${cursor}`, (signal) => ask("GET clients", { parameters, signal }), 2_000);
  const faulty = new Set(useProblems({ search, limit: 1_000 }).data?.clients.map((each) => each.client_id));
  return (
    <>
      <Title>Clients</Title>
      <Filters route={route} nodes={nodes} />
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data && data.clients.length === 0 && (
        <Empty>No session matches.{search && <> <a href={hashOf("clients", search)}>When was {search} last seen?</a></>}</Empty>
      )}
      {data && data.clients.length > 0 && (
        <Table cards label="Clients" columns={columnsOf(faulty)} rows={data.clients} keyOf={(row) => row.client_id} />
      )}
      {data && order && <p class="quiet">A sorted list shows the top {PAGE}, and leaves out clients whose count is 0.</p>}
      {data && <Pages cursors={cursors} next={data.next} turn={setCursors} />}
      {search && <MatchingProblems search={search} />}
    </>
  );
}
