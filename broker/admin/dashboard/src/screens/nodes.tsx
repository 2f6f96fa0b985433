// The tables of the overview: traffic and resources of each node, and its listeners.
import type { Latency, ListenerFigures, Member, NodeOverview, Overview } from "../lib/api_types";
import { bytes, count, duration, latency, percent, rate } from "../lib/format";
import { ratesOfNode, type Rates } from "../lib/rates";
import { Pill } from "../ui/parts";
import { Table, type Column } from "../ui/table";

// A node that does not answer has only its name.
type Row = { node: string; member?: Member } & Partial<NodeOverview & Rates>;

const both = (of: Latency | null | undefined) => `${latency(of?.p50)} / ${latency(of?.p99)}`;

export const syncTime = (member?: Member) => latency(member?.sync_micros === undefined ? null : member.sync_micros / 1e6);

const NAME: Column<{ node: string }> = { title: "Node", head: true, cell: (row) => row.node };

const TRAFFIC: Column<Row>[] = [
  NAME,
  { title: "State", cell: (row) => <Pill>{row.state ?? "silent"}</Pill> },
  { title: "Sockets", number: true, cell: (row) => (row.state ? count(row.connections) : "no answer") },
  { title: "Sessions", number: true, cell: (row) => count(row.sessions) },
  { title: "In/s", number: true, cell: (row) => rate(row.messagesIn) },
  { title: "Out/s", number: true, cell: (row) => rate(row.messagesOut) },
  { title: "Queued", number: true, cell: (row) => count(row.queued_messages) },
  { title: "Ack p50 / p99", number: true, cell: (row) => both(row.latency?.publish_ack) },
  { title: "Deliver p50 / p99", number: true, cell: (row) => both(row.latency?.publish_deliver) },
];

const RESOURCES: Column<Row>[] = [
  NAME,
  { title: "CPU", number: true, cell: (row) => percent(row.cpu) },
  { title: "Memory", number: true, cell: (row) => bytes(row.memory_bytes) },
  {
    title: "Disk free", number: true,
    cell: (row) => (row.disk_size_bytes ? `${bytes(row.disk_free_bytes)} of ${bytes(row.disk_size_bytes)}` : null),
  },
  { title: "Disk sync", number: true, cell: (row) => syncTime(row.member) + (row.member?.slow_disk ? " (slow)" : "") },
  { title: "Partitions", number: true, cell: (row) => count(row.partitions) },
  { title: "Outbox", number: true, cell: (row) => count(row.outbox_messages) },
  { title: "Up", number: true, cell: (row) => duration(row.uptime_seconds) },
  { title: "Version", cell: (row) => row.version },
];

const LISTENERS: Column<ListenerFigures & { node: string }>[] = [
  NAME,
  { title: "Listener", class: "words", cell: (row) => row.name },
  { title: "Address", class: "mono words", cell: (row) => row.url },
  { title: "Sockets", number: true, cell: (row) => count(row.connections) },
];

export function NodeTables({ overview, before, members }: { overview: Overview; before: Overview | null; members: Member[] }) {
  const nodes = [...overview.nodes].sort((a, b) => a.node.localeCompare(b.node, "en", { numeric: true }));
  const rows: Row[] = nodes.map((node) => ({
    ...node, ...ratesOfNode(before, overview, node.node), member: members.find((each) => each.node === node.node),
  }));
  const silent: Row[] = overview.silent_nodes.map((node) => ({ node }));
  const listeners = nodes.flatMap(({ node, listeners: its = [] }) => its.map((listener) => ({ node, ...listener })));
  return (
    <>
      <h2>Nodes</h2>
      <Table label="Nodes" columns={TRAFFIC} rows={[...rows, ...silent]} keyOf={(row) => row.node} />
      <Table label="Resources of the nodes" columns={RESOURCES} rows={rows} keyOf={(row) => row.node} />
      <h2>Listeners</h2>
      <Table label="Listeners" columns={LISTENERS} rows={listeners} keyOf={(row) => `${row.node} ${row.url}`} />
    </>
  );
}
