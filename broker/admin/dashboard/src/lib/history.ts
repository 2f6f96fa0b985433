// The last minutes of the cluster: what the nodes remember, then a sample for each answer of /overview. Pure.
import type { HistoryOfNode, Latency, NodeFigures, NodeOverview, Overview } from "./api_types";
import { COUNTERS, lossesOf, ratesOfAll, retained, total, worstLatency, type Moment, type Rates } from "./rates";
import { WINDOW_MS } from "./scale";

export const SAMPLES = 200; // the oldest goes when there are more: three minutes and some

export interface Sample extends Rates {
  time: number;
  connections: number;
  sessions: number;
  subscriptions: number;
  retained: number;
  queued: number;
  memory: number;
  losses: [reason: string, messages: number][];
  ack: Latency;
  deliver: Latency;
}

export interface History {
  overview: Overview | null; // the last one
  before: Overview | null; // the one before, for the rates of nodes
  samples: Sample[];
  newest: Moment["nodes"]; // of each node, also of those that are silent now
  withoutPast: string[]; // the nodes that were silent when the past was asked for
}

export const NO_HISTORY: History = { overview: null, before: null, samples: [], newest: [], withoutPast: [] };

// The node as it was `ago` milliseconds before; null: it does not remember that.
function before(node: NodeOverview, ago: number): NodeOverview | null {
  const figures: NodeFigures[] = [...(node.history ?? []), node];
  const time = node.time - ago;
  const next = figures.findIndex((each) => each.time >= time);
  const [from, to] = [figures[next - 1], figures[next]];
  if (!from || !to) return null;
  // Nodes count at moments of their own: counters are taken to grow evenly in between.
  const part = (time - from.time) / (to.time - from.time);
  const counters = Object.values(COUNTERS).map((name) => [name, from[name] + part * (to[name] - from[name])]);
  // Losses are whole messages, which count when `to` is reached. Today's uptime says whether all of them are recent.
  const { lost_by_reason } = from;
  return { ...node, ...to, ...Object.fromEntries(counters), time, lost_by_reason, uptime_seconds: node.uptime_seconds };
}

// What /overview would have answered, second by second.
function past(overview: Overview): Overview[] {
  const answers: Overview[] = [];
  for (let ago = WINDOW_MS; ago > 0; ago -= 1000) {
    const nodes = overview.nodes.map((node) => before(node, ago)).filter((node) => node !== null);
    if (nodes.length) answers.push({ time: overview.time - ago, nodes, silent_nodes: [] });
  }
  return answers;
}

// An answer with history begins anew.
export function remember(history: History, overview: Overview): History {
  if (history.overview && !overview.nodes.some((node) => node.history)) return add(history, overview);
  return [...past(overview), overview].reduce(add, { ...NO_HISTORY, withoutPast: overview.silent_nodes });
}

// A node whose past is missing answers again.
export function lacksPast({ overview, withoutPast }: History): boolean {
  return overview?.nodes.some(({ node }) => withoutPast.includes(node)) ?? false;
}

// A sample for each minute of an answer of /history.
export function samplesOfDay(nodes: HistoryOfNode[]): Sample[] {
  const minutes = new Map<number, Moment>();
  for (const { node, history } of nodes) {
    for (const figures of history) {
      const time = figures.time - (figures.time % 60_000);
      const minute = minutes.get(time) ?? { time, nodes: [] };
      minute.nodes.push({ ...figures, node });
      minutes.set(time, minute);
    }
  }
  const sorted = [...minutes.values()].sort((a, b) => a.time - b.time);
  return sorted.map((minute, index) => sampleOf(sorted[index - 1] ?? null, minute, []));
}

function add(history: History, overview: Overview): History {
  const sample = sampleOf(history.overview, overview, lossesOf(history.newest, overview));
  const silent = history.newest.filter(({ node }) => overview.silent_nodes.includes(node));
  return {
    overview, before: history.overview, samples: [...history.samples, sample].slice(-SAMPLES),
    newest: [...overview.nodes, ...silent], withoutPast: history.withoutPast,
  };
}

function sampleOf(before: Moment | null, overview: Moment, losses: Sample["losses"]): Sample {
  return {
    time: overview.time,
    ...ratesOfAll(before, overview),
    connections: total(overview, "connections"),
    sessions: total(overview, "sessions"),
    subscriptions: total(overview, "subscriptions"),
    retained: retained(overview),
    queued: total(overview, "queued_messages"),
    memory: total(overview, "memory_bytes"),
    losses,
    ack: worstLatency(overview.nodes, "publish_ack"),
    deliver: worstLatency(overview.nodes, "publish_deliver"),
  };
}
