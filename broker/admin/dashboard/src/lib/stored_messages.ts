// Reads a list of stored messages: one page, or the whole payload of one message.
import type { DeadLetter, Job, Jobs, QueuedMessage, RetainedMessage, StreamMessage } from "./api_types";
import { decodeBase64 } from "./payload";
import type { ParametersOf } from "./requests";

const MAX_REQUESTS = 5; // for one page

export type StoredMessage = QueuedMessage | Job | DeadLetter | RetainedMessage | StreamMessage;

export type MessageQuery = Pick<ParametersOf<"GET queues/{name}/dead">, "cursor" | "limit" | "filter" | "publisher" | "id" | "whole">;

export interface MessagePage<Message> extends Pick<Jobs, "next" | "unknown_publishers">, Partial<Pick<Jobs, "silent_nodes">> {
  messages: Message[];
  total: Jobs["total"] | null; // null: the list is not counted
}

export interface MessageSource<Message> {
  key: string; // differs between lists
  read: (query: MessageQuery, signal?: AbortSignal) => Promise<MessagePage<Message>>;
  idOf: (message: Message) => string | null | undefined;
  timeOf: (message: Message) => string | null;
}

// The API declares these fields as nullable in all lists, but only a client's queue has such rows.
export type Filled<Message extends StoredMessage> = Message & { topic: string; payload_bytes: number; payload_base64: string };

export function filled<Message extends StoredMessage>(message: Message): Filled<Message> {
  const { topic, payload_bytes, payload_base64 } = message;
  return { ...message, topic: topic ?? "", payload_bytes: payload_bytes ?? 0, payload_base64: payload_base64 ?? "" };
}

// Stays the same while the list moves. Two messages without an id may share it.
export function keyOf<Message extends StoredMessage>(source: MessageSource<Message>, message: Message): string {
  return source.idOf(message) ?? JSON.stringify([message.topic, source.timeOf(message), message.payload_bytes]);
}

// Skips empty pages, because a node searches only so many messages for one.
export async function readPage<Message>(source: MessageSource<Message>, query: MessageQuery, signal?: AbortSignal) {
  let page = await source.read(query, signal);
  for (let requests = 1; page.messages.length === 0 && page.next && requests < MAX_REQUESTS; requests += 1) {
    const further = await source.read({ ...query, cursor: page.next }, signal);
    page = { ...further, unknown_publishers: page.unknown_publishers || further.unknown_publishers };
  }
  return page;
}

// Throws rather than return a cut payload. A message without an id is searched for among those of its topic.
export async function readPayload<Message extends StoredMessage>(source: MessageSource<Message>, message: Message) {
  const id = source.idOf(message);
  const query: MessageQuery = id ? { id, whole: true } : { filter: filled(message).topic, whole: true };
  const start = decodeBase64(filled(message).payload_base64);
  do {
    const page = await source.read(query);
    for (const found of page.messages.filter((each) => keyOf(source, each) === keyOf(source, message))) {
      const data = decodeBase64(filled(found).payload_base64);
      if (data.length !== found.payload_bytes) throw new Error("The node has sent only a part of the payload.");
      if (start.every((byte, index) => byte === data[index])) return data;
    }
    query.cursor = page.next ?? undefined;
  } while (query.cursor);
  throw new Error("The message is no longer in this list.");
}
