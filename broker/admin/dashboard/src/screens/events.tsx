// The log of connects, disconnects, refused clients and dropped messages, as it comes.
import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError, ask } from "../lib/api";
import type { Event as BrokerEvent } from "../lib/api_types";
import { compareTimes, moment } from "../lib/format";
import { EVERY_MS, usePoll, useSettled } from "../lib/poll";
import { replaceQuery, type Route } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { PauseButton } from "../ui/age";
import { OwnUser } from "../ui/own_names";
import { Choice, Empty, Field, Loading, optionOf, Pill, Problem, Silent, Title, type Tone } from "../ui/parts";
import { Steady } from "../ui/steady";
import { Below, ClientLink, Table, type Column } from "../ui/table";

const MOST = 500; // the oldest go

const KINDS: [BrokerEvent["kind"] | "", string][] = [
  ["", "All"], ["client.refused", "Refused"], ["client.connected", "Connected"], ["client.disconnected", "Disconnected"],
  ["queue.dropped", "Dropped"], ["queue.refusing", "Queue full"], ["publish.denied", "Publish denied"],
  ["subscribe.denied", "Subscribe denied"], ["client.problem", "Problem"],
];
const TONES: Record<string, Tone> = {
  refused: "bad", dropped: "bad", refusing: "bad", "publish denied": "bad", "subscribe denied": "bad", problem: "bad", connected: "good",
};

const keyOf = (event: BrokerEvent) => `${event.node}:${event.id}:${event.kind}:${event.client_id}`;

// Newest first, each once.
export function merge(old: BrokerEvent[], fresh: BrokerEvent[]): BrokerEvent[] {
  const known = new Set(old.map(keyOf));
  const added = fresh.filter((event) => !known.has(keyOf(event)));
  if (added.length === 0) return old;
  return [...added, ...old].sort((a, b) => compareTimes(b, a) || b.id - a.id).slice(0, MOST);
}

function KindOf({ event }: { event: BrokerEvent }) {
  const kind = event.kind.replace(/^(client|queue)\./, "").replace(".", " ");
  return <Pill tone={TONES[kind] ?? "plain"}>{kind}</Pill>;
}

const COLUMNS: Column<BrokerEvent>[] = [
  { title: "Time", class: "nowrap", cell: (event) => moment(event.time) },
  { title: "What", cell: (event) => <KindOf event={event} /> },
  { title: "Client id", head: true, cell: (event) => <ClientLink id={event.client_id} /> },
  { title: "User", wide: true, class: "name", cell: (event) => event.username && <OwnUser name={event.username} /> },
  { title: "Why", class: "words", cell: (event) => event.reason || "–" },
  {
    title: "Address", wide: true, class: "address",
    cell: (event) => (
      <>
        <span class="mono">{event.address || "–"}</span>
        <Below>{event.node && `${event.listener ? `${event.listener}, ` : ""}logged by ${event.node}`}</Below>
      </>
    ),
  },
];

export function EventTable({ events, ofOneClient }: { events: BrokerEvent[]; ofOneClient?: boolean }) {
  const columns = COLUMNS.filter((column) => !(ofOneClient && column.head));
  return <Steady rows={events}>{(rows) => <Table cards label="Events" columns={columns} rows={rows} keyOf={keyOf} />}</Steady>;
}

export function EventsScreen({ route }: { route: Route }) {
  const tenant = useTenant();
  const filters = useSettled(JSON.stringify(route.query));
  const { kind, client, username } = JSON.parse(filters) as Record<string, string>;
  const set = (name: string) => (value: string) => replaceQuery(route, { ...route.query, [name]: value });
  const [paused, setPaused] = useState<string | null>(null);
  const [events, setEvents] = useState<BrokerEvent[]>([]);
  const after = useRef("");
  useEffect(() => {
    after.current = "";
    setEvents([]);
  }, [filters]);
  const { data, error } = usePoll(`events ${filters} ${paused}`, async (signal) => {
    if (paused && after.current) return { silent_nodes: [] }; // a new filter is read once
    const names = { tenant: tenant.name, client_id: tenant.wholeId(client), username: tenant.wholeUser(username) };
    const parameters = { after: after.current, kind: optionOf(KINDS, kind) || undefined, ...names };
    const answer = await ask("GET events", { parameters, signal }).catch((failure: unknown) => {
      if (failure instanceof ApiError && failure.status === 400) after.current = ""; // a tenant's cursor ends with its node
      throw failure;
    });
    if (signal.aborted) return null;
    after.current = answer.last;
    setEvents((old) => merge(old, answer.events));
    return answer;
  }, paused ? 0 : EVERY_MS);
  return (
    <>
      <Title aside={<PauseButton since={paused} change={setPaused} />}>Events</Title>
      <form class="filters" onSubmit={(event) => event.preventDefault()}>
        <Field id="client" label="Client id" value={tenant.ownId(route.query.client)} onInput={set("client")} mono />
        <Field id="username" label="User" value={tenant.ownUser(route.query.username)} onInput={set("username")} />
        <Choice id="kind" label="Kind" value={route.query.kind ?? ""} options={KINDS} onInput={set("kind")} />
      </form>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {events.length === 0 && !error && (data ? <Empty>Nothing has happened yet.</Empty> : <Loading />)}
      {events.length > 0 && (
        <div role="log" aria-label="Events" aria-live={paused ? "off" : "polite"} aria-relevant="additions">
          <EventTable events={events} />
        </div>
      )}
    </>
  );
}
