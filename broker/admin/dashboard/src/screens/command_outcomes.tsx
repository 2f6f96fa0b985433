// What became of commands: the latest ones of a client, and one command by its id.
import { ask } from "../lib/api";
import type { CommandOutcome } from "../lib/api_types";
import { useAllowed } from "../lib/caller";
import { readClient } from "../lib/clients";
import { commandOfMessage, countOutcomes, findCommand, MAX_CLIENTS, noteOutcomes, outcomesOf, type Command } from "../lib/commands";
import { count, moment } from "../lib/format";
import { usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import { OwnTopic } from "../ui/own_names";
import { Empty, Pill, Problem, Silent, type Tone } from "../ui/parts";
import { Below, ClientLink, NameLink, Table, type Column } from "../ui/table";

const EVERY_MS = 2_000;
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
  const command = commandOfMessage(row.id);
  return <>{command && <NameLink href={hashOf("pending", null, { id: command.id })} name={command.id} />}<Below>receipt {row.id}</Below></>;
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

type Ended = CommandOutcome & { client_id: string };

const ENDED_COLUMNS: Column<Ended>[] = [
  { title: "Client id", head: true, cell: (row) => <ClientLink id={row.client_id} /> },
  { title: "Outcome", cell: (row) => <Outcome row={row} /> },
  { title: "Ended", class: "nowrap", cell: (row) => moment(row.time) },
];

async function lookUpOutcomes({ id, messages }: Command, signal: AbortSignal): Promise<void> {
  const clients = await Promise.all(messages.filter((each) => !each.ended).map((each) => readClient(each.client_id, signal)));
  noteOutcomes(id, clients.flatMap((client) => client.commands ?? []));
}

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

// A client's outcome may be one that no count has seen, so each figure is the larger of the two.
function Totals({ command, ended }: { command: Command; ended: Ended[] }) {
  const totals = outcomesOf(command);
  for (const { outcome } of ended) {
    totals[outcome] = Math.max(totals[outcome] ?? 0, ended.filter((each) => each.outcome === outcome).length);
  }
  return (
    <div class="row">
      {Object.entries(totals).map(([outcome, many]) => (
        <Pill key={outcome} tone={TONES[outcome] ?? "bad"}>{`${command.whole ? "" : "at least "}${count(many)} ${wordsOf(outcome)}`}</Pill>
      ))}
      {Object.keys(totals).length === 0 && <span class="quiet">None is known yet.</span>}
    </div>
  );
}

export function CommandOutcomes({ id }: { id: string }) {
  const mayCount = useAllowed("GET receipt-counts");
  const { data: silent, error } = usePoll(`outcomes ${id}`, async (signal) => {
    const known = findCommand(id);
    return known && (await Promise.all([mayCount ? countOutcomes(known, signal) : [], lookUpOutcomes(known, signal)]))[0];
  }, EVERY_MS);
  const command = findCommand(id);
  const ended = command?.messages.flatMap(({ client_id, ended: outcome }) => (outcome ? [{ ...outcome, client_id }] : [])) ?? [];
  return (
    <section class="stack" aria-label="Outcomes">
      <h2>Outcomes{command && <> on <span class="mono break"><OwnTopic name={command.topic} /></span></>}</h2>
      <Problem error={error} />
      {!command && <p class="quiet">This tab has not followed this id. A client's page has the outcomes of its latest commands.</p>}
      {command && (
        <>
          <Silent nodes={silent ?? []} />
          <NoReceipts topic={command.topic} />
          <Totals command={command} ended={ended} />
          {!command.whole && (
            <p class="quiet">
              Outcomes are counted only while this page is shown, so some may be missing. They are also looked up for the
              first {MAX_CLIENTS} clients that were seen waiting.
            </p>
          )}
          {ended.length > 0 && <Table cards label="Ended" columns={ENDED_COLUMNS} rows={ended} keyOf={(row) => row.id} />}
        </>
      )}
    </section>
  );
}
