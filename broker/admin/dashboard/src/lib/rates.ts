// What happens in a second, told from two answers of /overview. Pure.
import type { HistoryOfNode, Latency, NodeFigures } from "./api_types";
import { WINDOW_MS } from "./scale";

// The figures of all nodes at one time.
export interface Moment {
  time: number;
  nodes: (NodeFigures & Pick<HistoryOfNode, "node">)[];
}

export interface Rates {
  messagesIn: number | null; // a second; null: not known
  messagesOut: number | null;
  bytesIn: number | null;
  bytesOut: number | null;
  lost: number | null;
  cpu: number | null; // cores
}

export const COUNTERS = {
  messagesIn: "messages_in_total",
  messagesOut: "messages_out_total",
  bytesIn: "bytes_in_total",
  bytesOut: "bytes_out_total",
  lost: "lost_total",
  cpu: "cpu_seconds_total",
} as const;

type Name = keyof Rates;
const NAMES = Object.keys(COUNTERS) as Name[];

const UNKNOWN: Rates = { messagesIn: null, messagesOut: null, bytesIn: null, bytesOut: null, lost: null, cpu: null };

// A counter that went down belongs to a node that was restarted: nothing is known about the time between.
export function rateOf(before: number | undefined, after: number | undefined, milliseconds: number): number | null {
  if (before === undefined || after === undefined || milliseconds <= 0 || after < before) return null;
  return ((after - before) * 1000) / milliseconds;
}

export function ratesOfNode(before: Moment | null, after: Moment, node: string): Rates {
  const old = before?.nodes.find((each) => each.node === node);
  const now = after.nodes.find((each) => each.node === node);
  if (!before || !old || !now || now.uptime_seconds < old.uptime_seconds) return UNKNOWN;
  const rates = { ...UNKNOWN };
  for (const name of NAMES) rates[name] = rateOf(old[COUNTERS[name]], now[COUNTERS[name]], now.time - old.time);
  return rates;
}

// Of all nodes that are known in both answers; null when there is none.
export function ratesOfAll(before: Moment | null, after: Moment): Rates {
  const sums = { ...UNKNOWN };
  for (const { node } of after.nodes) {
    const rates = ratesOfNode(before, after, node);
    for (const name of NAMES) {
      const rate = rates[name];
      if (rate !== null) sums[name] = (sums[name] ?? 0) + rate;
    }
  }
  return sums;
}

// The messages that each node has lost since its figures in `before`, by reason. A reason comes once for each node.
// Without such figures of its process, a node's losses count only if it has started recently.
export function lossesOf(before: Moment["nodes"], after: Moment): [string, number][] {
  return after.nodes.flatMap((now) => {
    const known = before.find((each) => each.node === now.node && each.uptime_seconds <= now.uptime_seconds);
    const old: Record<string, number> | null = known ? known.lost_by_reason : now.uptime_seconds * 1000 <= WINDOW_MS ? {} : null;
    if (!old) return [];
    return Object.entries(now.lost_by_reason)
      .map(([reason, many]): [string, number] => [reason, many - (old[reason] ?? 0)])
      .filter(([, many]) => many > 0);
  });
}

type Sum = "no_subscriber_total" | "connections" | "sessions" | "subscriptions" | "queued_messages" | "memory_bytes";

export function total(overview: Moment, field: Sum): number {
  return overview.nodes.reduce((sum, node) => sum + node[field], 0);
}

// Every node has all retained messages.
export function retained(overview: Moment): number {
  return Math.max(0, ...overview.nodes.map((node) => node.retained_messages ?? 0));
}

// Latency of several nodes cannot be merged, so it is the worst node's.
export function worstLatency(nodes: NodeFigures[], kind: "publish_ack" | "publish_deliver"): Latency {
  const worst = (field: keyof Latency) => {
    const known = nodes.map((node) => node.latency?.[kind]?.[field]).filter((value) => typeof value === "number");
    return known.length ? Math.max(...known) : null;
  };
  return { p50: worst("p50"), p99: worst("p99") };
}
