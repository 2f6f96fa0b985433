// Which node owns which partition, where its copies are, and which partitions lack some.
import { ask } from "../lib/api";
import type { Cluster, PartitionCopies } from "../lib/api_types";
import { plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { Loading, Pill, Problem, Silent, Title } from "../ui/parts";
import { Table, type Column } from "../ui/table";

const TONES = 8; // colours of the style sheet; then they come again

export interface Led {
  node: string | null; // null: no node
  partitions: number[];
}

export function ledBy(rows: { partition: number; node: string | null }[]): Led[] {
  const found = new Map<string | null, number[]>();
  for (const row of rows) found.set(row.node, [...(found.get(row.node) ?? []), row.partition]);
  return [...found]
    .map(([node, partitions]) => ({ node, partitions }))
    .sort((a, b) => (a.node === null ? 1 : b.node === null ? -1 : a.node.localeCompare(b.node, "en", { numeric: true })));
}

// 0,1,2,5 -> "0–2, 5"
export function ranges(numbers: number[]): string {
  const parts: string[] = [];
  for (let at = 0; at < numbers.length; at += 1) {
    const first = numbers[at] ?? 0;
    let last = first;
    while (numbers[at + 1] === last + 1) {
      at += 1;
      last += 1;
    }
    parts.push(first === last ? String(first) : `${first}–${last}`);
  }
  return parts.join(", ");
}

// Partitions that lack copies, by what they have.
export interface Shortage {
  state: PartitionCopies["state"];
  inSync: string[];
  behind: string[]; // they have an older copy
  partitions: number[];
}

export function shortages(rows: PartitionCopies[]): Shortage[] {
  const found = new Map<string, Shortage>();
  for (const { state, copies, partition } of rows.filter((row) => row.state !== "ok")) {
    const nodes = (inSync: boolean) => copies.filter((copy) => copy.in_sync === inSync).map((copy) => copy.node);
    const kind = { state, inSync: nodes(true), behind: nodes(false) };
    const key = JSON.stringify(kind);
    found.set(key, { ...kind, partitions: [...(found.get(key)?.partitions ?? []), partition] });
  }
  return [...found.values()].sort((a, b) => b.state.localeCompare(a.state)); // offline first
}

function Copies({ rows, cluster }: { rows: PartitionCopies[]; cluster: Cluster }) {
  const lacking = shortages(rows);
  if (lacking.length === 0) {
    const text = cluster.copies === 1 ? "has one copy: its sessions are offline while its node is" : `has ${cluster.copies} copies in sync`;
    return <div class="notice notice-good" role="status">Each partition {text}.</div>;
  }
  const many = (state: string) => rows.filter((row) => row.state === state).length;
  const down = cluster.members.filter((member) => member.state === "offline").map((member) => member.node);
  const names = (nodes: string[]) => nodes.map((node) => (down.includes(node) ? `${node} (offline)` : node)).join(", ") || "–";
  const columns: Column<Shortage>[] = [
    { title: "State", cell: (row) => <Pill tone={row.state === "offline" ? "bad" : "warn"}>{row.state.replace("_", " ")}</Pill> },
    { title: "Count", number: true, cell: (row) => row.partitions.length },
    { title: "In sync on", class: "words", cell: (row) => names(row.inSync) },
    { title: "Older copy on", class: "words", cell: (row) => names(row.behind) },
    { title: "Partitions", class: "ranges", cell: (row) => ranges(row.partitions) },
  ];
  return (
    <>
      <div class={many("offline") ? "notice notice-bad" : "notice notice-warn"} role="status">
        {many("offline") > 0 && `${plural(many("offline"), "partition")} offline: no running node has a copy in sync. `}
        {many("at_risk") > 0 && `${plural(many("at_risk"), "partition")} at risk, with fewer than ${cluster.copies} copies.`}
      </div>
      <Table label="Partitions that lack copies" columns={columns} rows={lacking} keyOf={(row) => String(row.partitions[0])} />
    </>
  );
}

function Owners({ rows }: { rows: PartitionCopies[] }) {
  const led = ledBy(rows.map(({ partition, owner }) => ({ partition, node: owner })));
  const shares = led.map((each) => `${each.node ?? "no node"} owns ${each.partitions.length}`).join(", ");
  const tones = new Map(led.map(({ node }, index) => [node, node === null ? "none" : String((index % TONES) + 1)]));
  const inSync = (row: PartitionCopies) => row.copies.filter((copy) => copy.in_sync).map((copy) => copy.node);
  const columns: Column<Led>[] = [
    {
      title: "Node", head: true, class: "nowrap",
      cell: ({ node }) => <><span class={`swatch cell-${tones.get(node)}`} aria-hidden="true" />{node ?? "no node"}</>,
    },
    { title: "Owns", number: true, cell: (each) => each.partitions.length },
    { title: "Copies in sync", number: true, cell: ({ node }) => rows.filter((row) => inSync(row).includes(node ?? "")).length },
    { title: "Partitions that it owns", class: "ranges", cell: (each) => ranges(each.partitions) },
  ];
  return (
    <>
      <div class="panel">
        <div class="cells" role="img" aria-label={shares}>
          {rows.map((row) => (
            <span
              key={row.partition} class={`cell cell-${tones.get(row.owner)} cell-${row.state}`}
              title={`Partition ${row.partition}: owner ${row.owner ?? "none"}, in sync on ${inSync(row).join(", ") || "no node"}`}
            />
          ))}
        </div>
        <p class="cells-legend quiet small">Colour: the owner. Half filled: at risk. Empty: offline.</p>
      </div>
      <Table label="Partitions by node" columns={columns} rows={led} keyOf={(each) => each.node ?? ""} />
    </>
  );
}

export function PartitionsScreen() {
  const { data, error } = usePoll("copies", (signal) => Promise.all([
    ask("GET copies", { signal }), ask("GET cluster", { signal }),
  ]), 2_000);
  return (
    <>
      <Title>Partitions and copies</Title>
      <p class="quiet">Durable sessions are divided by their client id. One node owns a partition; others may have copies of it.</p>
      <Problem error={error} />
      {!data && !error && <Loading />}
      {data && (
        <>
          <Silent nodes={data[0].silent_nodes} />
          <Copies rows={data[0].partitions} cluster={data[1]} />
          <Owners rows={data[0].partitions} />
        </>
      )}
    </>
  );
}
