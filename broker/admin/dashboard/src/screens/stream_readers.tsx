// The connected readers of a stream, the slowest first.
import { ask } from "../lib/api";
import type { StreamReader } from "../lib/api_types";
import { count } from "../lib/format";
import { usePoll } from "../lib/poll";
import { Problem } from "../ui/parts";
import { ClientLink, Table, type Column } from "../ui/table";

// One client can read a stream several times, so a row's key is its place.
type Row = StreamReader & { place: number };

const COLUMNS: Column<Row>[] = [
  { title: "Client", head: true, cell: (row) => (row.client_id === null ? "unknown" : <ClientLink id={row.client_id} />) },
  { title: "Filter", class: "words", cell: (row) => <span class="mono break">{row.filter ?? "#"}</span> },
  { title: "Lag", number: true, cell: (row) => count(row.lag) },
];

export function Readers({ name }: { name: string }) {
  const read = (signal: AbortSignal) => ask("GET streams/{name}/readers", { parameters: { name }, signal });
  const { data, error } = usePoll(`readers ${name}`, read, 2_000);
  const rows = data?.readers.map((reader, place) => ({ ...reader, place })) ?? [];
  return (
    <>
      <h2>Readers</h2>
      <Problem error={error} />
      {rows.length > 0 && <Table cards label="Readers" columns={COLUMNS} rows={rows} keyOf={(row) => String(row.place)} />}
      {data && data.total > rows.length && <p class="quiet">These are the {count(rows.length)} slowest of {count(data.total)}.</p>}
    </>
  );
}
