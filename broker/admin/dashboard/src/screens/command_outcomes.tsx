// What became of commands: the latest ones of a client, and one command by its id.
import { ask } from "../lib/api";
import type { ClientOutcome, CommandOutcome } from "../lib/api_types";
import { useAllowed } from "../lib/caller";
import { count, moment } from "../lib/format";
import { usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { OwnTopic } from "../ui/own_names";
import { Empty, Pill, Problem, Silent, type Tone } from "../ui/parts";
import { Below, ClientLink, NameLink, Table, type Column } from "../ui/table";

const EVERY_MS = 2_000;
const ROWS = 50;
const TONES: Record<string, Tone> = { acknowledged: "good", withdrawn: "plain" };

const wordsOf = (outcome: string) => outcome.replace("_", " ");

function Outcome({ row: { outcome, reason, sent } }: { row: CommandOutcome }) {
  return (
    <>
      <Pill tone={TONES[outcome] ?? "bad"}>{wordsOf(outcome)}</Pill>
      {outcome !== "acknowledged" && <Below>{reason && `${reason}; `}{sent ? "the client may have it" : "never sent"}</Below>}
    </>
  );
}

function CommandLink({ row }: { row: CommandOutcome }) {
  const id = row.publish_id;
  return <>{id && <NameLink href={hashOf("pending", null, { id })} name={id} />}<Below>receipt {row.id}</Below></>;
}

const RECENT_COLUMNS: Column<CommandOutcome>[] = [
  { title: "Topic", head: true, cell: (row) => <span class="mono break"><OwnTopic name={row.topic} /></span> },
  { title: "Outcome", cell: (row) => <Outcome row={row} /> },
  { title: "Published", wide: true, class: "nowrap", cell: (row) => moment(row.received_at) },
  { title: "Ended", class: "nowrap", cell: (row) => moment(row.time) },
  { title: "Id", wide: true, class: "nowrap", cell: (row) => <CommandLink row={row} /> },
];

export function RecentCommands({ commands = [] }: { commands?: CommandOutcome[] }) {
  return (
    <>
      <h2>Recent commands</h2>
      {commands.length === 0
        ? <Empty>No outcome is known. Outcomes need a topic with receipts, a durable session, and QoS 1 or 2.</Empty>
        : <Table cards label="Recent commands" columns={RECENT_COLUMNS} rows={commands} keyOf={(row) => `${row.id} ${row.time}`} />}
    </>
  );
}

const ENDED_COLUMNS: Column<ClientOutcome>[] = [
  { title: "Client id", head: true, cell: (row) => <ClientLink id={row.client_id} /> },
  { title: "Outcome", cell: (row) => <Outcome row={row} /> },
  { title: "Topic", wide: true, class: "words", cell: (row) => <span class="mono break"><OwnTopic name={row.topic} /></span> },
  { title: "Ended", class: "nowrap", cell: (row) => moment(row.time) },
];

function NoReceipts({ topic }: { topic: string }) {
  const { data } = usePoll(`receipts ${topic}`, (signal) => ask("GET explain", { parameters: { topic }, signal }), 10_000, false);
  const clients = data?.receivers.filter((each) => !each.connector) ?? [];
  if (clients.length === 0 || clients.some((each) => each.receipt)) return null;
  return (
    <div class="notice notice-warn" role="status">
      {clients.every((each) => each.receipt === null)
        ? <>This topic has no receipts, so outcomes are not recorded. Add them under <a href={hashOf("definitions")}>Definitions</a>.</>
        : "Its subscribers give no receipts. They need a durable session, and QoS 1 or 2."}
    </div>
  );
}

// topic: of the publish, if this page has just sent it.
export function CommandOutcomes({ id, topic }: { id: string; topic?: string }) {
  const parameters = { id, tenant: useTenant().name, limit: ROWS };
  const mayExplain = useAllowed("GET explain");
  const { data, error } = usePoll(`outcomes ${id}`, (signal) => ask("GET outcomes", { parameters, signal }), EVERY_MS);
  const counts = Object.entries(data?.counts ?? {});
  return (
    <section class="stack" aria-label="Outcomes">
      <h2>Outcomes{topic && <> on <span class="mono break"><OwnTopic name={topic} /></span></>}</h2>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {topic && mayExplain && <NoReceipts topic={topic} />}
      {data && counts.length === 0 && (
        <p class="quiet">None is known. Outcomes need a topic with receipts, and a node forgets them when it restarts.</p>
      )}
      {data && counts.length > 0 && (
        <>
          <div class="row">
            {counts.map(([outcome, many]) => (
              <Pill key={outcome} tone={TONES[outcome] ?? "bad"}>
                {`${data.complete ? "" : "at least "}${count(many)} ${wordsOf(outcome)}`}
              </Pill>
            ))}
          </div>
          {!data.complete && <p class="quiet">A node is silent or has forgotten older outcomes, so some may be missing.</p>}
        </>
      )}
      {!!data?.clients.length && <Table cards label="Ended" columns={ENDED_COLUMNS} rows={data.clients} keyOf={(row) => row.id} />}
      {data?.clients.length === ROWS && <p class="quiet">These are the first {ROWS}. Failures come first.</p>}
    </section>
  );
}
