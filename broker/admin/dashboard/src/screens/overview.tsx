// How the cluster is, at a glance: what is wrong first, then figures, lines, the map and the nodes.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { Cluster, Connector, Overview } from "../lib/api_types";
import { isStuck } from "../lib/connectors";
import { bytes, latency, percent, plural, rate, short } from "../lib/format";
import { samplesOfDay, type History, type Sample } from "../lib/history";
import { usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import { LIVE_SPAN, SPANS, type Span } from "../lib/scale";
import { Chart } from "../ui/chart";
import { ClusterMap } from "../ui/cluster_map";
import { Loading, Problem, Segments, Title } from "../ui/parts";
import { Tile } from "../ui/tile";
import { FillingNotices } from "./filling_queues";
import { LossNotice, LossTotals, recentLosses } from "./loss";
import { NodeTables, syncTime } from "./nodes";
import { ProblemsNotice } from "./problems";

// What an operator should look at, in words; empty when all is well.
export function troubles(cluster: Cluster | null, overview: Overview): string[] {
  const found: string[] = [];
  if (overview.silent_nodes.length) found.push(`No answer from ${overview.silent_nodes.join(", ")}.`);
  for (const member of cluster?.members ?? []) {
    if (member.state === "offline") found.push(`${member.node} is offline.`);
    else if (member.state === "draining") found.push(`${member.node} is draining.`);
    else if (!member.self && !member.linked) found.push(`${cluster?.node} does not reach ${member.node}.`);
    if (member.slow_disk) found.push(`The disk of ${member.node} takes ${syncTime(member)} a sync, much longer than its peers' disks.`);
  }
  if (cluster?.lease === false) found.push(`The other nodes do not count on ${cluster.node}.`);
  if (cluster?.offline) found.push(`${plural(cluster.offline, "partition")} of sessions offline.`);
  if (cluster?.below_min) found.push(`Messages for ${plural(cluster.below_min, "partition")} with too few copies are refused.`);
  if (cluster?.coordinator_error) found.push(`No failover until the coordinator is back: ${cluster.coordinator_error}.`);
  if (cluster?.at_risk) found.push(`${plural(cluster.at_risk, "partition")} of sessions with fewer than ${cluster.copies} copies.`);
  if (cluster?.moving) found.push(`${cluster.node} is handing over ${plural(cluster.moving, "partition")}.`);
  if (cluster?.waiting_for_finalize?.length) {
    const how = cluster.finalize_blocked ? `Not possible yet: ${cluster.finalize_blocked}.` : "Run skeinmqctl cluster finalize.";
    const features = cluster.waiting_for_finalize.join(", ");
    found.push(`The upgrade is not finalized. Waiting for cluster version ${cluster.newest_cluster_version}: ${features}. ${how}`);
  }
  for (const { key, nodes } of cluster?.differing_settings ?? [])
    found.push(`The nodes differ in ${key}: ${nodes.map((group) => group.join(", ")).join(" against ")}.`);
  const waiting = overview.nodes.reduce((sum, node) => sum + node.outbox_messages, 0);
  if (waiting) found.push(`${plural(waiting, "message")} wait${waiting === 1 ? "s" : ""} in outboxes for offline nodes.`);
  for (const node of overview.nodes.filter((each) => each.reload_refused))
    found.push(`${node.node} has not applied all changes of its configuration; config.refused in its log says why.`);
  for (const { kind, name, messages } of overview.nodes.flatMap((node) => node.undeclared ?? []).filter((each) => each.messages > 0)) {
    const remedy = "Declare it again, or delete it under Connectors, Definitions.";
    found.push(`${kind}/${name} is no longer declared, and keeps ${plural(messages, "message")}. ${remedy}`);
  }
  // The list of problems has all other clients that lose messages, but not connectors.
  const unlisted = overview.nodes.flatMap((node) => node.dropping_clients).filter((client) => client.client_id.startsWith("$connector/"));
  for (const client of unlisted)
    found.push(`${client.client_id} has lost ${plural(client.dropped_messages, "message")} at limits.${client.limit}.`);
  return found;
}

// Empty: the connector delivers, and has no dead letters.
export function connectorTrouble(row: Connector): string {
  const found: string[] = [];
  if (row.state !== "running") {
    const error = isStuck(row) && row.last_error ? ` (${row.last_error})` : "";
    found.push(`is ${row.state}${error}, with ${plural(row.queued_messages, "message")} waiting`);
  }
  if (row.dead_letters > 0) found.push(`has ${plural(row.dead_letters, "dead letter")}`);
  if (row.warning) found.push(`warns: ${row.warning}`);
  return found.join(" and ");
}

function Health({ cluster, overview, connectors }: { cluster: Cluster; overview: Overview; connectors: Connector[] }) {
  const found = troubles(cluster, overview);
  const stuck = connectors.filter(connectorTrouble);
  const nodes = cluster.members.length;
  const good = nodes === 1 ? "The node serves clients." : `All ${nodes} nodes serve clients and are linked.`;
  if (found.length === 0 && stuck.length === 0) return <div class="notice notice-good" role="status">{good}</div>;
  return (
    <div class="notice notice-warn" role="status">
      {found.length > 0 && <p>{found.join(" ")}</p>}
      {stuck.map((row) => <p key={row.name}>Connector <a href={hashOf("connectors", row.name)}>{row.name}</a> {connectorTrouble(row)}.</p>)}
    </div>
  );
}

type Drawn = "connections" | "sessions" | "subscriptions" | "retained" | "queued" | "messagesIn" | "messagesOut" | "lost";

function Tiles({ samples }: { samples: Sample[] }) {
  const last = samples[samples.length - 1];
  const times = samples.map((sample) => sample.time);
  const line = (field: Drawn) => ({ values: samples.map((sample) => sample[field]), times });
  return (
    <div class="tiles" data-test="tiles">
      <Tile name="Connections" value={short(last?.connections)} {...line("connections")} />
      <Tile name="Sessions" value={short(last?.sessions)} {...line("sessions")} />
      <Tile name="Subscriptions" value={short(last?.subscriptions)} {...line("subscriptions")} />
      <Tile name="Retained" value={short(last?.retained)} {...line("retained")} />
      <Tile name="Messages in" value={rate(last?.messagesIn)} unit="/s" {...line("messagesIn")} />
      <Tile name="Messages out" value={rate(last?.messagesOut)} unit="/s" {...line("messagesOut")} tone={2} />
      <Tile name="Queued" value={short(last?.queued)} {...line("queued")} tone={3} />
      <Tile name="Lost" value={rate(last?.lost)} unit="/s" {...line("lost")} tone={recentLosses(samples).length > 0 ? 4 : 1} />
    </div>
  );
}

function Charts({ samples, span }: { samples: Sample[]; span: Span }) {
  const times = samples.map((sample) => sample.time);
  const perSecond = (value: number | null | undefined) => `${rate(value)}/s`;
  const bytesPerSecond = (value: number | null | undefined) => `${bytes(value)}/s`;
  const of = (pick: (sample: Sample) => number | null) => samples.map(pick);
  return (
    <>
      <Chart
        title="Messages" format={perSecond} times={times} span={span}
        series={[{ name: "in", tone: 1, values: of((s) => s.messagesIn) }, { name: "out", tone: 2, values: of((s) => s.messagesOut) }]}
      />
      <Chart
        title="Bytes" base={1024} format={bytesPerSecond} times={times} span={span}
        series={[{ name: "in", tone: 1, values: of((s) => s.bytesIn) }, { name: "out", tone: 2, values: of((s) => s.bytesOut) }]}
      />
      <Chart
        title="Ack latency" format={latency} times={times} span={span}
        series={[{ name: "p50", tone: 1, values: of((s) => s.ack.p50) }, { name: "p99", tone: 3, values: of((s) => s.ack.p99) }]}
      />
      <Chart
        title="Delivery latency" format={latency} times={times} span={span}
        series={[{ name: "p50", tone: 1, values: of((s) => s.deliver.p50) }, { name: "p99", tone: 3, values: of((s) => s.deliver.p99) }]}
      />
    </>
  );
}

function Resources({ samples, span }: { samples: Sample[]; span: Span }) {
  const times = samples.map((sample) => sample.time);
  const line = (name: string, field: "cpu" | "memory") => [{ name, tone: 1 as const, values: samples.map((sample) => sample[field]) }];
  return (
    <div class="resources">
      <Chart title="CPU, of one core" format={percent} times={times} span={span} series={line("all nodes", "cpu")} />
      <Chart title="Memory" base={1024} format={bytes} times={times} span={span} series={line("all nodes", "memory")} />
    </div>
  );
}

export function OverviewScreen({ history, error }: { history: History; error: unknown }) {
  const { data: cluster } = usePoll("cluster", (signal) => ask("GET cluster", { signal }));
  const { data: connectors, error: noConnectors } = usePoll("connectors", (signal) => ask("GET connectors", { signal }));
  const [span, setSpan] = useState(LIVE_SPAN);
  const live = span === LIVE_SPAN;
  const { data: day, error: noDay } = usePoll(`day ${live}`, async (signal) =>
    live ? [] : samplesOfDay((await ask("GET history", { signal })).nodes), 30_000);
  const { overview, samples } = history;
  const drawn = live ? samples : day ?? [];
  const choose = (name: string) => setSpan(SPANS.find((each) => each.name === name) ?? LIVE_SPAN);
  const aside = (
    <div class="row">
      {cluster && <span class="quiet">{cluster.coordinator === "none" ? "Single node" : `Cluster ${cluster.cluster}`}</span>}
      <Segments label="Time that the charts show" names={SPANS.map((each) => each.name)} chosen={span.name} choose={choose} />
    </div>
  );
  return (
    <>
      <Title aside={aside}>Overview</Title>
      <Problem error={error ?? noDay ?? noConnectors} />
      {!overview && !error && <Loading />}
      {overview && (
        <>
          {cluster && (connectors || noConnectors) && (
            <Health cluster={cluster} overview={overview} connectors={connectors?.connectors ?? []} />
          )}
          <FillingNotices overview={overview} />
          <LossNotice losses={recentLosses(samples)} />
          <ProblemsNotice />
          <Tiles samples={samples} />
          <div class="overview">
            <Charts samples={drawn} span={span} />
            {cluster && cluster.members.length > 1 && <ClusterMap cluster={cluster} overview={overview} />}
          </div>
          <Resources samples={drawn} span={span} />
          <NodeTables overview={overview} before={history.before} members={cluster?.members ?? []} />
          <LossTotals overview={overview} />
        </>
      )}
    </>
  );
}
