// What became of the latest commands for a client.
import type { CommandOutcome } from "../lib/api_types";
import { moment } from "../lib/format";
import { OwnTopic } from "../ui/own_names";
import { Empty, Pill, type Tone } from "../ui/parts";
import { Below, Table, type Column } from "../ui/table";

const TONES: Record<string, Tone> = { acknowledged: "good", withdrawn: "plain" };

function Outcome({ row: { outcome, reason, sent } }: { row: CommandOutcome }) {
  return (
    <>
      <Pill tone={TONES[outcome] ?? "bad"}>{outcome.replace("_", " ")}</Pill>
      {outcome !== "acknowledged" && <Below>{reason && `${reason}; `}{sent ? "the client may have it" : "never sent"}</Below>}
    </>
  );
}

const COLUMNS: Column<CommandOutcome>[] = [
  { title: "Topic", head: true, cell: (row) => <span class="mono break"><OwnTopic name={row.topic} /></span> },
  { title: "Outcome", cell: (row) => <Outcome row={row} /> },
  { title: "Published", wide: true, class: "nowrap", cell: (row) => moment(row.received_at) },
  { title: "Ended", class: "nowrap", cell: (row) => moment(row.time) },
  { title: "Id", wide: true, class: "mono nowrap", cell: (row) => row.id },
];

export function RecentCommands({ commands = [] }: { commands?: CommandOutcome[] }) {
  return (
    <>
      <h2>Recent commands</h2>
      {commands.length === 0
        ? <Empty>No outcome is known. Outcomes need a topic with receipts, a durable session, and QoS 1 or 2.</Empty>
        : <Table cards label="Recent commands" columns={COLUMNS} rows={commands} keyOf={(row) => `${row.id} ${row.time}`} />}
    </>
  );
}
