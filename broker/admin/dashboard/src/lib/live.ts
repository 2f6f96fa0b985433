// The state of the live topic tree: what /topics has reported so far. Pure.
import type { RetainedMessage, WatchedMessage, WatchedTopic } from "./api_types";
import { compareTimes } from "./format";
import type { Filled } from "./stored_messages";

export const MAX_TOPICS = 20_000; // beyond: the topic that has been quiet longest goes
export const MAX_MESSAGES = 50; // of a topic
export const MAX_PLOTTED = 1_000; // messages of the topic that is picked

// A watched message, or a retained one.
export type ShownMessage = Omit<WatchedMessage, "qos"> & { qos: (WatchedMessage | RetainedMessage)["qos"] };

export interface LiveTopic {
  topic: string;
  messages: ShownMessage[]; // the newest first; never empty
  count: number; // published since the watch began
  changedAt: number; // when the browser learned of its last message; 0: it is only retained
  countByNode: Record<string, number>; // as each node last reported it
}

export type LiveTopics = ReadonlyMap<string, LiveTopic>; // in the order of their last change

export function addRows(old: LiveTopics, rows: WatchedTopic[], now: number, picked: string | null = null): LiveTopics {
  if (rows.length === 0) return old;
  const topics = new Map(old);
  for (const row of rows) {
    const known = topics.get(row.topic);
    const before = known?.countByNode[row.node] ?? 0;
    // A node counts from 1 again after it has restarted, or has evicted the topic.
    const gained = row.count > before ? row.count - before : row.count;
    const all = [...[...row.messages].reverse(), ...(known?.messages ?? [])];
    const messages = all.sort((a, b) => compareTimes(b, a)).slice(0, row.topic === picked ? MAX_PLOTTED : MAX_MESSAGES);
    topics.delete(row.topic);
    topics.set(row.topic, {
      topic: row.topic, messages, count: (known?.count ?? 0) + gained, countByNode: { ...known?.countByNode, [row.node]: row.count },
      changedAt: now,
    });
  }
  for (const topic of topics.keys()) {
    if (topics.size <= MAX_TOPICS) break;
    topics.delete(topic);
  }
  return topics;
}

// Retained messages fill in the topics that nothing has been published to yet.
export function withRetained(topics: LiveTopics, retained: Filled<RetainedMessage>[]): LiveTopic[] {
  const unseen = retained.filter((message) => !topics.has(message.topic));
  const quiet = unseen.map(({ topic, stored_at, qos, payload_bytes, payload_base64, decoded }) => ({
    topic, count: 0, changedAt: 0, countByNode: {},
    messages: [{ time: stored_at, qos, retain: true, payload_bytes, payload_base64, ...(decoded && { decoded }) }],
  }));
  return [...quiet, ...topics.values()];
}
