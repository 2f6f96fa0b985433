// Counts and withdraws the messages that wait in many queues.
import { ask } from "./api";
import type { Pending, QueuedMessage } from "./api_types";
import { plural } from "./format";
import { asText, bestView, decodeBase64 } from "./payload";

export interface Query {
  id: string;
  filter: string;
  prefix: string;
}

// The id of a publish is its Correlation Data. Empty: it has none, or none that can be typed.
export function publishIdOf(message: QueuedMessage): string {
  const data = decodeBase64(message.correlation_base64 ?? "");
  return bestView(data) === "hex" ? "" : asText(data) ?? "";
}

async function sumOfPages(read: (cursor: string) => Promise<Pending>) {
  const figures = { waiting: 0, offline: 0, messages: 0, delayed: 0, scheduled: 0, withdrawn: 0, unread: 0 };
  const sum = { ...figures, silent: [] as string[], other: "" };
  let cursor = "";
  do {
    const page = await read(cursor);
    for (const figure of ["waiting", "offline", "withdrawn", "unread"] as const) sum[figure] += page[figure];
    sum.messages += page.queued_messages ?? 0;
    sum.scheduled += page.scheduled ?? 0;
    for (const messages of Object.values(page.delayed ?? {})) sum.delayed += messages;
    sum.silent = [...new Set([...sum.silent, ...page.silent_nodes])];
    sum.other = page.other_topic ?? sum.other;
    cursor = page.next ?? "";
  } while (cursor);
  return sum;
}

export const readTotals = (query: Query, signal: AbortSignal) =>
  sumOfPages((cursor) => ask("GET pending", { parameters: { ...query, cursor, limit: 0 }, signal }));

// The node counts either clients or messages. `exact` is false if a queue was left out.
export async function countMessages(query: Query, signal: AbortSignal) {
  const { waiting, offline } = await readTotals(query, signal);
  const sum = await sumOfPages((cursor) => ask("GET pending", { parameters: { ...query, cursor, count_messages: true }, signal }));
  const messages = sum.messages + sum.delayed + sum.scheduled;
  return { ...sum, waiting, offline, messages, exact: sum.unread + sum.silent.length === 0 };
}

// force: also from offline clients that were sent the message. Returns what was done, in words.
export async function withdrawFromAll(query: Query, force: boolean): Promise<string> {
  const { withdrawn, waiting, delayed, scheduled, unread, silent } =
    await sumOfPages((cursor) => ask("DELETE pending", { parameters: { ...query, cursor, force: force || undefined } }));
  const late = waiting > 0 ? ` It is too late for ${plural(waiting, "client")}: the message has been sent.` : "";
  const leaving = delayed + scheduled;
  const due = leaving > 0 ? ` Already due: ${plural(leaving, "message")}. Try again to search the clients' queues.` : "";
  const missed = unread > 0 || silent.length > 0 ? " Some queues could not be read: try again." : "";
  return `Withdrew ${plural(withdrawn, "message")}.${late}${due}${missed}`;
}
