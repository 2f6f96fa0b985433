// All subscriptions of the cluster, with their clients.
import { ask } from "../lib/api";
import type { ClientSubscription, Subscriptions } from "../lib/api_types";
import { useAllowed, useIsCustomer } from "../lib/caller";
import { useCursors, usePoll, useSettled } from "../lib/poll";
import type { ParametersOf } from "../lib/requests";
import { replaceQuery, type Route } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { OwnGroup, OwnTopic } from "../ui/own_names";
import { Check, Empty, Field, Loading, Problem, Silent, Title } from "../ui/parts";
import { ClientLink, Pages, Table, type Column } from "../ui/table";

const PAGE = 100;
const MAX_REQUESTS = 10; // for one page
const INTERNAL = /^\$(connector|queue)\//;

type Query = Pick<ParametersOf<"GET subscriptions">, "tenant" | "filter" | "client_id" | "cursor">;

const COLUMNS: Column<ClientSubscription>[] = [
  { title: "Client id", head: true, cell: (row) => <ClientLink id={row.client_id} /> },
  { title: "Filter", class: "mono words", cell: (row) => <OwnTopic name={row.filter} /> },
  { title: "QoS", number: true, cell: (row) => row.qos },
  { title: "Shared group", wide: true, class: "name", cell: (row) => row.share && <OwnGroup name={row.share} /> },
  { title: "Node", wide: true, class: "nowrap", cell: (row) => row.node },
];

// The API lists the sessions of connectors and work queues among the clients, and they can fill whole pages.
async function readPage(parameters: Query, internal: boolean, signal: AbortSignal): Promise<Subscriptions> {
  const subscriptions: ClientSubscription[] = [];
  let cursor = parameters.cursor;
  for (let requests = 1; ; requests += 1) {
    const answer = await ask("GET subscriptions", { parameters: { ...parameters, limit: PAGE, cursor }, signal });
    subscriptions.push(...answer.subscriptions.filter((row) => internal || !INTERNAL.test(row.client_id)));
    const enough = subscriptions.length >= PAGE / 2 || answer.silent_nodes.length > 0 || requests === MAX_REQUESTS;
    if (enough || !answer.next) return { ...answer, subscriptions };
    cursor = answer.next;
  }
}

export function SubscriptionsScreen({ route }: { route: Route }) {
  const tenant = useTenant();
  const columns = useIsCustomer() ? COLUMNS.filter((column) => column.title !== "Node") : COLUMNS;
  const hint = useAllowed("GET explain") && " Explain finds those that match a topic.";
  const filters = useSettled(JSON.stringify(route.query));
  const { filter, client, internal } = JSON.parse(filters) as Record<string, string>;
  const [cursors, setCursors] = useCursors(filters);
  const cursor = cursors[cursors.length - 1];
  const parameters = { tenant: tenant.name, filter: tenant.wholeTopic(tenant.ownTopic(filter)), client_id: tenant.wholeId(client), cursor };
  const { data, error } = usePoll(`subscriptions ${filters} ${cursor}`, (signal) =>
    readPage(parameters, Boolean(internal || client), signal), 2_000);
  const set = (name: string) => (value: string) => replaceQuery(route, { ...route.query, [name]: value });
  return (
    <>
      <Title>Subscriptions</Title>
      <form class="filters" role="search" aria-label="Subscriptions" onSubmit={(event) => event.preventDefault()}>
        <Field
          id="filter" label="Exactly this topic filter" value={tenant.ownTopic(route.query.filter)} mono
          onInput={(value) => set("filter")(tenant.wholeTopic(value))}
        />
        <Field id="client" label="Client id" value={tenant.ownId(route.query.client)} onInput={set("client")} mono />
        {!tenant.name && (
          <Check label="Show connectors and queues" checked={!!route.query.internal} onInput={(on) => set("internal")(on ? "true" : "")} />
        )}
      </form>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data?.subscriptions.length === 0 && !data.next && <Empty>No subscription matches.{hint}</Empty>}
      {data && data.subscriptions.length > 0 && (
        <Table label="Subscriptions" columns={columns} rows={data.subscriptions} keyOf={(row) => `${row.client_id}\0${row.filter}`} />
      )}
      {data && <Pages cursors={cursors} next={data.next} turn={setCursors} />}
    </>
  );
}
