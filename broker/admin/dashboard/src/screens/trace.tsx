// Follows a client or a topic through all nodes: starting a trace, the traces that are on, and the steps of one.
import { useRef, useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { Trace, TraceEvent, TraceSummary } from "../lib/api_types";
import { useBusy } from "../lib/busy";
import { download, jsonFile } from "../lib/download";
import { duration, moment, plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { hashOf, type Route } from "../lib/route";
import { useTenant, type TenantScope } from "../lib/tenant_scope";
import { ConfirmButton } from "../ui/confirm";
import { OwnTopic } from "../ui/own_names";
import { Choice, Empty, Field, Loading, Pill, Problem, Silent, Title, type Tone } from "../ui/parts";
import { Steady } from "../ui/steady";
import { Below, ClientLink, NameLink, Table, type Column } from "../ui/table";

const KEPT = 10_000; // steps; the oldest go
const SHOWN = 300; // the newest of those that match

const KINDS: [string, string][] = [["topic", "A topic"], ["client_id", "A client"]];
const DURATIONS: [string, string][] = [["60", "1 minute"], ["600", "10 minutes"], ["3600", "1 hour"]];
const TONES: Record<string, Tone> = {
  denied: "bad", refused: "bad", dropped: "bad", dead_letter: "bad", no_route: "warn", queued: "warn", held: "warn", outbox: "warn",
  connected: "good", acknowledged: "good",
};

const subjectOf = ({ client_id, topic }: TraceSummary, tenant: TenantScope) =>
  (client_id ? `client ${tenant.ownId(client_id)}` : `topic ${tenant.ownTopic(topic ?? "")}`);
const detailOf = ({ rule, decoded }: TraceEvent) => (rule ? `Rule: ${rule}` : decoded?.json ?? decoded?.error);
const keyOf = (event: TraceEvent) => `${event.node} ${event.id}`;
const stateOf = (trace: TraceSummary) => (trace.seconds_left > 0 ? `ends in ${duration(trace.seconds_left)}` : "has ended");

function StartForm({ query }: { query: Route["query"] }) {
  const tenant = useTenant();
  const [kind, setKind] = useState(query.client ? "client_id" : "topic");
  const [name, setName] = useState(tenant.ownId(query.client) || tenant.ownTopic(query.topic));
  const [seconds, setSeconds] = useState("600");
  const [error, setError] = useState<unknown>(null);
  const [busy, once] = useBusy();
  const start = async () => {
    const refusal = kind === "topic" && tenant.topicError(name);
    if (refusal) return setError(refusal);
    const subject = kind === "topic" ? { topic: tenant.wholeFilter(name) } : { client_id: tenant.wholeId(name) };
    try {
      const { id } = await ask("POST traces", { body: { ...subject, seconds: Number(seconds) } });
      location.hash = hashOf("trace", id);
    } catch (refused) {
      setError(refused);
    }
  };
  const submitted = (event: Event) => {
    event.preventDefault();
    void once(start);
  };
  return (
    <>
      <form class="filters" onSubmit={submitted}>
        <Choice id="kind" label="Follow" value={kind} onInput={setKind} options={KINDS} />
        <Field id="name" label={kind === "topic" ? "Topic filter" : "Client id"} value={name} onInput={setName} mono required />
        <Choice id="seconds" label="Duration" value={seconds} onInput={setSeconds} options={DURATIONS} />
        <button type="submit" class="button button-full" disabled={busy}>Start</button>
      </form>
      <Problem error={error} />
    </>
  );
}

const traceColumns = (tenant: TenantScope): Column<TraceSummary>[] => [
  { title: "Follows", head: true, cell: (trace) => <NameLink href={hashOf("trace", trace.id)} name={subjectOf(trace, tenant)} /> },
  { title: "State", cell: stateOf },
];

export function TracesScreen({ route }: { route: Route }) {
  const { data, error } = usePoll("traces", (signal) => ask("GET traces", { signal }), 2_000);
  const tenant = useTenant();
  const traces = data?.traces.filter((trace) => tenant.hasId(trace.client_id) || tenant.hasTopic(trace.topic));
  return (
    <>
      <Title>Trace</Title>
      <p class="quiet">
        Each step of real messages, on all nodes: who published, which rule decided, who got it. No payloads, unless they have a format.
      </p>
      <StartForm query={route.query} />
      <h2>Traces</h2>
      <Problem error={error} />
      {!data && !error && <Loading />}
      {traces?.length === 0 && <Empty>Nothing is being traced.</Empty>}
      {traces && traces.length > 0 && <Table label="Traces" columns={traceColumns(tenant)} rows={traces} keyOf={(trace) => trace.id} />}
    </>
  );
}

// All steps so far, and how many the nodes or the page had no room for.
function useTrace(id: string) {
  const read = useRef({ after: "", events: [] as TraceEvent[], lost: 0 });
  return usePoll(`trace ${id}`, async (signal) => {
    const answer = await ask("GET traces/{id}", { parameters: { id, after: read.current.after }, signal });
    const events = [...read.current.events, ...answer.events];
    const lost = read.current.lost + answer.lost + Math.max(0, events.length - KEPT);
    read.current = { after: answer.last, events: events.slice(-KEPT), lost };
    return { ...answer, ...read.current };
  });
}

function stepColumns(select: (message: string) => void): Column<TraceEvent>[] {
  const others = (event: TraceEvent) => (event.nodes.length > 0 ? ` (node ${event.nodes.join(", ")})` : "");
  return [
    { title: "Time", cell: (event) => <>{moment(event.time, new Date(), true)}<Below>{event.node}</Below></> },
    { title: "Step", cell: (event) => <Pill tone={TONES[event.step] ?? "plain"}>{event.step.replace("_", " ")}</Pill> },
    {
      title: "Message", wide: true, class: "nowrap",
      cell: ({ message }) =>
        message && <button type="button" class="link mono" onClick={() => select(message)}>{message.slice(0, 6)}</button>,
    },
    { title: "Client id", head: true, cell: (event) => <ClientLink id={event.client_id} /> },
    { title: "Topic", class: "mono words", cell: (event) => event.topic && <OwnTopic name={event.topic} /> },
    { title: "Why", class: "words", cell: (event) => <>{event.why}{others(event)}<Below>{detailOf(event)}</Below></> },
  ];
}

function DownloadButton({ trace: { id, client_id, topic, lost, silent_nodes, events } }: { trace: Trace }) {
  const save = () => download(`trace-${id}.json`, jsonFile({ client_id, topic, lost, silent_nodes, events }));
  return <button type="button" class="button" onClick={save}>Download</button>;
}

export function TraceScreen({ id }: { id: string }) {
  const { data, error } = useTrace(id);
  const tenant = useTenant();
  const [text, setText] = useState("");
  const matches = (event: TraceEvent) =>
    [event.step.replace("_", " "), event.message, event.client_id, event.topic, event.why].some((each) => each?.includes(text));
  const events = data?.events.filter(matches) ?? [];
  const steps = (rows: TraceEvent[]) => <Table cards label="Steps" columns={stepColumns(setText)} rows={rows} keyOf={keyOf} />;
  const remove = (
    <ConfirmButton
      needs="DELETE traces/{id}" label="Delete" question="Delete this trace?" text="It ends on all nodes, and its steps are gone."
      act={async () => {
        await ask("DELETE traces/{id}", { parameters: { id } });
        location.hash = hashOf("trace");
        return "The trace is deleted.";
      }}
    />
  );
  return (
    <>
      <a class="back" href={hashOf("trace")}>All traces</a>
      <Title aside={data && <div class="row"><DownloadButton trace={data} />{remove}</div>}>
        <span class="break">Trace{data && ` of ${subjectOf(data, tenant)}`}</span>
      </Title>
      <Problem error={error} />
      {!data && !error && <Loading />}
      {data && (
        <>
          <Silent nodes={data.silent_nodes} />
          {data.lost > 0 && <div class="notice notice-warn" role="status">There was no room for {plural(data.lost, "older step")}.</div>}
          <form class="filters" role="search" aria-label="Steps" onSubmit={(event) => event.preventDefault()}>
            <Field id="text" label="Only steps that contain" value={text} onInput={setText} mono />
          </form>
          <p class="quiet">
            It {stateOf(data)}. {plural(events.length, "step")}{events.length > SHOWN && `; the last ${SHOWN} are shown`}.
          </p>
          {events.length === 0
            ? <Empty>No step so far.</Empty>
            : <Steady key={text} rows={events.slice(-SHOWN)}>{steps}</Steady>}
        </>
      )}
    </>
  );
}
