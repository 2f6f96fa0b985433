// Declared work queues: their figures, settings and workers.
import { useRef } from "preact/hooks";
import { ask } from "../lib/api";
import type { HoldUp, Overview, QueueSettings, QueueWorker, WorkQueue } from "../lib/api_types";
import { PUT_DEFINITION } from "../lib/definitions";
import { ago, bytes, count, duration, plural, rate, short, workerFilter } from "../lib/format";
import { usePoll } from "../lib/poll";
import { rateOf } from "../lib/rates";
import { hashOf, type Route } from "../lib/route";
import { useTenant, type TenantScope } from "../lib/tenant_scope";
import { ConfirmButton } from "../ui/confirm";
import { FormButton } from "../ui/form_dialog";
import { Empty, Facts, Loading, Pill, Problem, Silent, Title } from "../ui/parts";
import { ClientLink, NameLink, Table, type Column } from "../ui/table";
import { Tile } from "../ui/tile";
import { DeleteDefinition } from "./definition_dialog";
import { QueueForm } from "./definition_forms";
import { useStored } from "./definitions";
import { FillingNotices } from "./filling_queues";
import { QueueJobs } from "./queue_jobs";

const EVERY_MS = 2_000;
const SAMPLES = 60;
const REPLAY = "POST queues/{name}/dead/replay";
const DROP = "DELETE queues/{name}/dead";
const PURGE = "DELETE queues/{name}/waiting";

type Order = typeof REPLAY | typeof DROP | typeof PURGE;
type Total = "done_total" | "retried_total" | "dead_total";
interface Sample {
  time: number;
  queues: WorkQueue[];
  silent: string;
}

// Returns a function that adds an answer to the earlier ones, and returns the newest `most`.
function useSamples(most: number): (queues: WorkQueue[], silent: string[]) => Sample[] {
  const samples = useRef<Sample[]>([]);
  return (queues, silent) => {
    samples.current = [...samples.current, { time: Date.now(), queues, silent: silent.join() }].slice(-most);
    return samples.current;
  };
}

// Totals of different sets of nodes give no rate.
function ratesOf(samples: Sample[], name: string, total: Total): (number | null)[] {
  const totalOf = (sample: Sample) => sample.queues.find((queue) => queue.name === name)?.[total] ?? undefined;
  return samples.map((after, index) => {
    const before = samples[index - 1];
    return before?.silent === after.silent ? rateOf(totalOf(before), totalOf(after), after.time - before.time) : null;
  });
}

// A queue whose workers keep up is empty at most moments.
function State({ queue, samples }: { queue: WorkQueue; samples: Sample[] }) {
  const rates = ratesOf(samples, queue.name, "done_total").slice(-2).filter((each) => each !== null);
  if (!queue.settings) return <Pill tone="warn">not declared</Pill>;
  if (!queue.owner) return <Pill tone="bad">unavailable</Pill>;
  if (queue.paused) return <Pill tone="warn">paused</Pill>;
  if (!queue.waiting && !queue.assigned && !queue.running && !rates.some(Boolean)) {
    return <Pill tone="plain">{rates.length > 0 ? "idle" : "empty"}</Pill>;
  }
  return queue.workers ? <Pill tone="good">working</Pill> : <Pill tone="bad">no workers</Pill>;
}

const columnsOf = (samples: Sample[], tenant: TenantScope): Column<WorkQueue>[] => [
  { title: "Name", head: true, cell: (row) => <NameLink href={hashOf("queues", row.name)} name={tenant.ownGroup(row.name)} /> },
  { title: "State", cell: (row) => <State queue={row} samples={samples} /> },
  { title: "Workers", number: true, cell: (row) => count(row.workers) },
  { title: "Waiting", number: true, cell: (row) => count(row.waiting) },
  { title: "Assigned", number: true, cell: (row) => count(row.assigned) },
  { title: "Running", number: true, cell: (row) => count(row.running) },
  { title: "Dead letters", number: true, cell: (row) => count(row.dead_letters) },
  { title: "Done/s", number: true, cell: (row) => rate(ratesOf(samples, row.name, "done_total").pop()) },
  { title: "Oldest", wide: true, class: "nowrap", cell: (row) => ago(row.waiting_since) },
];

export function QueuesScreen() {
  const tenant = useTenant();
  const record = useSamples(2);
  const { data, error, refresh } = usePoll("queues", async (signal) => {
    const answer = await ask("GET queues", { signal });
    const queues = answer.queues.filter((queue) => tenant.hasTopic(queue.worker_filter));
    return { ...answer, queues, samples: record(queues, answer.silent_nodes) };
  }, EVERY_MS);
  const form = (close: () => void) => <QueueForm close={close} saved={refresh} />;
  return (
    <>
      <Title aside={<FormButton needs={PUT_DEFINITION} label="New queue" primary form={form} />}>Work queues</Title>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data?.queues.length === 0 && <Empty>No work queue is declared{tenant.name && " for this tenant"}.</Empty>}
      {data && data.queues.length > 0 && (
        <Table cards label="Work queues" columns={columnsOf(data.samples, tenant)} rows={data.queues} keyOf={(row) => row.name} />
      )}
    </>
  );
}

function Actions({ queue, changed }: { queue: WorkQueue; changed: () => void }) {
  const name = useTenant().ownGroup(queue.name);
  const parameters = { name: queue.name };
  const button = (verb: string, held: number, what: string, text: string, request: Order, result: string) => (
    <ConfirmButton
      key={verb} needs={request} label={`${verb} ${what}s`} question={`${verb} ${plural(held, what)} of ${name}?`}
      text={text} danger={request !== REPLAY} done={changed}
      act={async () => {
        const many = request === PURGE ? (await ask(request, { parameters })).purged : (await ask(request, { parameters })).dead_letters;
        return `${result} ${plural(many, what)}.`;
      }}
    />
  );
  const { stored, refresh } = useStored("queues", queue.name);
  const form = (close: () => void) => <QueueForm stored={stored} close={close} saved={refresh} />;
  const [dead, waiting] = [queue.dead_letters ?? 0, (queue.waiting ?? 0) + (queue.assigned ?? 0)];
  const lost = "They are lost. This cannot be undone.";
  return (
    <div class="row">
      {stored && <FormButton needs={PUT_DEFINITION} label="Edit" form={form} />}
      {dead > 0 && button("Replay", dead, "dead letter", "They go to the end of the queue.", REPLAY, "Replaying")}
      {dead > 0 && button("Drop", dead, "dead letter", lost, DROP, "Dropped")}
      {waiting > 0 && button("Purge", waiting, "waiting job", `${lost} Running jobs stay.`, PURGE, "Purged")}
      {stored && <DeleteDefinition stored={stored} done={() => location.assign(hashOf("queues"))} />}
    </div>
  );
}

function Tiles({ queue, samples }: { queue: WorkQueue; samples: Sample[] }) {
  const times = samples.map((sample) => sample.time);
  const level = (field: "workers" | "waiting" | "assigned" | "running" | "dead_letters") =>
    ({ times, value: short(queue[field]), values: samples.map((sample) => sample.queues[0]?.[field] ?? null) });
  const flow = (total: Total) => {
    const values = ratesOf(samples, queue.name, total);
    return { times, values, value: rate(values[values.length - 1]), unit: "/s" };
  };
  return (
    <div class="tiles">
      <Tile name="Workers" {...level("workers")} />
      <Tile name="Waiting" {...level("waiting")} tone={3} />
      <Tile name="Assigned" {...level("assigned")} tone={3} />
      <Tile name="Running" {...level("running")} tone={2} />
      <Tile name="Dead letters" {...level("dead_letters")} tone={4} />
      <Tile name="Done" {...flow("done_total")} tone={2} />
      <Tile name="Retried" {...flow("retried_total")} tone={3} />
      <Tile name="Dead" {...flow("dead_total")} tone={4} />
    </div>
  );
}

const WORKER_COLUMNS: Column<QueueWorker>[] = [
  { title: "Client id", head: true, cell: (row) => <ClientLink id={row.client_id} /> },
  { title: "State", cell: (row) => <Pill>{row.connected ? (row.subscribed ? "connected" : "unsubscribed") : "offline"}</Pill> },
  { title: "Running", number: true, cell: (row) => count(row.running) },
  { title: "Assigned", number: true, cell: (row) => count(row.assigned) },
  { title: "Node", wide: true, class: "nowrap", cell: (row) => row.node },
  { title: "Address", wide: true, class: "mono", cell: (row) => row.address },
];

const CAUSES: Record<HoldUp["cause"], string> = {
  retry: "a job is retried",
  unfinished: "earlier jobs are not finished",
  window_full: "the worker's window is full",
  no_worker: "no worker can or may receive the job",
};

const holdUpColumns = (tenant: TenantScope): Column<HoldUp>[] => [
  { title: "Cause", head: true, cell: (row) => CAUSES[row.cause] },
  { title: "Worker", cell: (row) => row.worker && <ClientLink id={row.worker} /> },
  { title: "Job", class: "mono break", cell: (row) => row.topic && tenant.ownTopic(row.topic) },
  { title: "Delivery", number: true, cell: (row) => count(row.delivery) },
  { title: "Lanes", number: true, cell: (row) => count(row.lanes) },
  { title: "Since", class: "nowrap", cell: (row) => ago(row.since) },
];

function NoWorkers() {
  return <>No worker has subscribed with QoS 1 or 2. <a href={hashOf("problems", null, { kind: "starving" })}>Who gets no jobs?</a></>;
}

const factsOf = (settings: QueueSettings): [string, string][] => [
  ["Max deliveries", settings.max_deliveries ? count(settings.max_deliveries) : "unlimited"],
  ["Ack deadline", settings.ack_deadline_seconds ? duration(settings.ack_deadline_seconds) : "none"],
  ["Window", settings.window ? count(settings.window) : "default"],
  ["Max messages", settings.max_messages ? count(settings.max_messages) : "default"],
  ["Max bytes", settings.max_bytes ? bytes(settings.max_bytes) : "default"],
  ["When full", settings.when_full],
  ["Keeps QoS 0 jobs", settings.upgrade_qos0 ? "yes, and sends them with QoS 1" : settings.queue_qos0 ? "yes" : "no"],
];

export function QueueScreen({ name, route, overview }: { name: string; route: Route; overview: Overview | null }) {
  const tenant = useTenant();
  const record = useSamples(SAMPLES);
  const { data, error, refresh } = usePoll(`queue ${name}`, async (signal) => {
    const queue = await ask("GET queues/{name}", { parameters: { name }, signal });
    return { ...queue, samples: record([queue], queue.silent_nodes ?? []) };
  }, EVERY_MS);
  if (data && !tenant.hasTopic(data.worker_filter)) {
    return <Empty>This queue is outside the tenant. <a href={hashOf("queues", name, { tenant: "" })}>Show it anyway</a></Empty>;
  }
  const filter = data && (tenant.name ? data.tenant_worker_filter : workerFilter(data));
  return (
    <>
      <a class="back" href={hashOf("queues")}>All work queues</a>
      <Title aside={data && <Actions queue={data} changed={refresh} />}><span class="mono break">{tenant.ownGroup(name)}</span></Title>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data && (
        <>
          <FillingNotices overview={overview} of={`$queue/${name}`} />
          {!!data.qos0_dropped_total && !data.settings?.queue_qos0 && (
            <div class="notice notice-warn" role="status">
              The queue has dropped {plural(data.qos0_dropped_total, "QoS 0 job")} that no worker could take at once.
              Remove <span class="mono">queue_qos0: false</span> to keep such jobs.
            </div>
          )}
          <Tiles queue={data} samples={data.samples} />
          <div class="panel">
            <Facts
              rows={[
                ["State", <State key="state" queue={data} samples={data.samples} />],
                ["Workers subscribe to", <span key="filter" class="mono break">{filter}</span>],
                ["Keeps each key's order", data.ordered ? "yes" : "no"],
                ["Stored on", data.owner ?? "–"],
                ["Size", bytes(data.waiting_bytes)],
                ["Oldest job", ago(data.waiting_since)],
                ["Dropped", count(data.dropped)],
                ...(data.settings ? factsOf(data.settings) : []),
              ]}
            />
          </div>
          {!!data.hold_ups?.length && (
            <>
              <h2>What holds jobs up</h2>
              <Table cards label="Hold-ups" columns={holdUpColumns(tenant)} rows={data.hold_ups} keyOf={(row) => row.cause + row.worker} />
            </>
          )}
          <QueueJobs name={name} route={route} changed={refresh} />
          <h2>Workers</h2>
          {!data.worker_list?.length
            ? <Empty>{data.settings ? <NoWorkers /> : "Only a declared queue lists its workers."}</Empty>
            : <Table cards label="Workers" columns={WORKER_COLUMNS} rows={data.worker_list} keyOf={(row) => row.client_id} />}
        </>
      )}
    </>
  );
}
