// Sessions and connections of the whole cluster: filters, pages, and the way to one of them.
import { ask } from "../lib/api";
import { bytes, count, moment } from "../lib/format";
import { useCursors, usePoll, useSettled } from "../lib/poll";
import { hashOf, replaceQuery, type Route } from "../lib/route";
import type { Client, ClientList } from "../lib/types";
import { Choice, Empty, Field, Loading, Pill, Problem, Silent, Title } from "../ui/parts";
import { Below, ClientLink, Pages, Table, type Column } from "../ui/table";

const PAGE = 50;

// An offline client's row has what was last known of it.
const COLUMNS: Column<Client>[] = [
  { title: "Client id", head: true, cell: (row) => <ClientLink id={row.client_id} /> },
  { title: "State", cell: (row) => <><Pill>{row.connected ? "connected" : "offline"}</Pill><Below>{row.last_seen?.reason}</Below></> },
  { title: "Since", wide: true, cell: (row) => moment(row.connected_at ?? row.last_seen?.disconnected_at) },
  { title: "User", wide: true, class: "name", cell: (row) => row.username },
  {
    title: "Address", wide: true, class: "address",
    cell: (row) => (
      <>
        <span class="mono">{row.address ?? row.last_seen?.address ?? "–"}</span>
        <Below>{row.listener ?? row.last_seen?.listener}</Below>
      </>
    ),
  },
  { title: "Node", class: "name", cell: (row) => row.node ?? row.last_seen?.node },
  { title: "Subs", number: true, wide: true, cell: (row) => count(row.subscriptions) },
  { title: "Queued", number: true, cell: (row) => <span title={bytes(row.queued_bytes)}>{count(row.queued_messages)}</span> },
];

function ClientTable({ clients, label }: { clients: Client[]; label: string }) {
  return <Table label={label} columns={COLUMNS} rows={clients} keyOf={(row) => row.client_id} />;
}

function Filters({ route, nodes }: { route: Route; nodes: string[] }) {
  const query = route.query;
  const set = (name: string) => (value: string) => replaceQuery(route, { ...query, [name]: value });
  return (
    <form class="filters" role="search" aria-label="Clients" onSubmit={(event) => event.preventDefault()}>
      <Field id="prefix" label="Client id begins with" value={query.prefix ?? ""} onInput={set("prefix")} mono />
      <Field id="username" label="User" value={query.username ?? ""} onInput={set("username")} />
      <Field id="listener" label="Listener" value={query.listener ?? ""} onInput={set("listener")} />
      <Choice
        id="connected" label="State" value={query.connected ?? ""} onInput={set("connected")}
        options={[["", "All"], ["true", "Connected"], ["false", "Offline"]]}
      />
      <Choice
        id="node" label="Node" value={query.node ?? ""} onInput={set("node")}
        options={[["", "All"], ...nodes.map((node): [string, string] => [node, node])]}
      />
    </form>
  );
}

export function ClientsScreen({ route, nodes }: { route: Route; nodes: string[] }) {
  const filters = useSettled(JSON.stringify(route.query));
  const [cursors, setCursors] = useCursors(filters);
  const cursor = cursors[cursors.length - 1] ?? "";
  const { prefix, username, listener, connected, node } = JSON.parse(filters) as Record<string, string>;
  const { data, error } = usePoll(`clients ${filters} ${cursor}`, (signal) =>
    ask<ClientList>("clients", { parameters: { prefix, username, listener, connected, node, limit: PAGE, cursor }, signal }),
  );
  return (
    <>
      <Title>Clients</Title>
      <Filters route={route} nodes={nodes} />
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data && data.clients.length === 0 && (
        <Empty>No client matches.{prefix && <> <a href={hashOf("clients", prefix)}>When was {prefix} last seen?</a></>}</Empty>
      )}
      {data && data.clients.length > 0 && <ClientTable clients={data.clients} label="Clients" />}
      {data && <Pages cursors={cursors} next={data.next} turn={setCursors} />}
    </>
  );
}

// The longest queues of the cluster: who does not keep up.
export function SlowScreen() {
  const { data, error } = usePoll(
    "slow", (signal) => ask<ClientList>("clients", { parameters: { order: "queued", limit: PAGE }, signal }), 2_000);
  const slow = data?.clients.filter((client) => client.queued_messages > 0);
  return (
    <>
      <Title>Slow consumers</Title>
      <p class="quiet">Sessions with the longest queues first. A connected client here takes messages more slowly than they come.</p>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {slow && slow.length === 0 && <Empty>Every queue is empty.</Empty>}
      {slow && slow.length > 0 && <ClientTable clients={slow} label="Slow consumers" />}
    </>
  );
}
