// All subscriptions of the cluster, with their clients, and the declared queues.
import { ask } from "../lib/api";
import { ago, bytes, count, workerFilter } from "../lib/format";
import { useCursors, usePoll, useSettled } from "../lib/poll";
import { replaceQuery, type Route } from "../lib/route";
import type { Client, Subscription } from "../lib/types";
import { Empty, Field, Loading, Problem, Silent, Title } from "../ui/parts";
import { ClientLink, Pages, Table, type Column } from "../ui/table";

const PAGE = 100;

type Row = Subscription & { client_id: string; node: string };

interface Answer {
  subscriptions: Row[];
  next: string | null;
  silent_nodes: string[];
}

const COLUMNS: Column<Row>[] = [
  { title: "Client id", head: true, cell: (row) => <ClientLink id={row.client_id} /> },
  { title: "Filter", class: "mono words", cell: (row) => row.filter },
  { title: "QoS", number: true, cell: (row) => row.qos },
  { title: "Shared group", wide: true, class: "name", cell: (row) => row.share },
  { title: "Node", wide: true, class: "nowrap", cell: (row) => row.node },
];

const QUEUE_COLUMNS: Column<Client>[] = [
  { title: "Work queue", head: true, cell: (row) => <ClientLink id={row.client_id} /> },
  { title: "Workers subscribe to", class: "mono words", cell: workerFilter },
  { title: "Jobs", number: true, cell: (row) => count(row.queued_messages) },
  { title: "Size", number: true, wide: true, cell: (row) => bytes(row.queued_bytes) },
  { title: "Oldest", class: "nowrap", cell: (row) => ago(row.queued_since) },
];

function WorkQueues() {
  const { data } = usePoll("work queues", (signal) =>
    ask<{ clients: Client[] }>("clients", { parameters: { prefix: "$queue/", limit: 1_000 }, signal }), 5_000);
  if (!data?.clients.length) return null;
  return <Table label="Work queues" columns={QUEUE_COLUMNS} rows={data.clients} keyOf={(row) => row.client_id} />;
}

export function SubscriptionsScreen({ route }: { route: Route }) {
  const filters = useSettled(JSON.stringify(route.query));
  const { filter, client } = JSON.parse(filters) as Record<string, string>;
  const [cursors, setCursors] = useCursors(filters);
  const cursor = cursors[cursors.length - 1];
  const { data, error } = usePoll(`subscriptions ${filters} ${cursor}`, (signal) =>
    ask<Answer>("subscriptions", { parameters: { filter, client_id: client, limit: PAGE, cursor }, signal }), 2_000);
  const set = (name: string) => (value: string) => replaceQuery(route, { ...route.query, [name]: value });
  return (
    <>
      <Title>Subscriptions</Title>
      <WorkQueues />
      <form class="filters" role="search" aria-label="Subscriptions" onSubmit={(event) => event.preventDefault()}>
        <Field id="filter" label="Exactly this topic filter" value={route.query.filter ?? ""} onInput={set("filter")} mono />
        <Field id="client" label="Client id" value={route.query.client ?? ""} onInput={set("client")} mono />
      </form>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data?.subscriptions.length === 0 && <Empty>No subscription matches. Explain finds those that match a topic.</Empty>}
      {data && data.subscriptions.length > 0 && (
        <Table label="Subscriptions" columns={COLUMNS} rows={data.subscriptions} keyOf={(row) => `${row.client_id}\0${row.filter}`} />
      )}
      {data && <Pages cursors={cursors} next={data.next} turn={setCursors} />}
    </>
  );
}
