// Every list of stored messages: its filters, its pages, and payloads that can be read and downloaded whole.
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { download } from "../lib/download";
import { count, plural } from "../lib/format";
import { decodeBase64 } from "../lib/payload";
import { useCursors, usePoll, useSettled } from "../lib/poll";
import { replaceQuery, useRoute } from "../lib/route";
import { filled, keyOf, readPage, readPayload, type MessagePage, type MessageSource, type StoredMessage } from "../lib/stored_messages";
import { useTenant } from "../lib/tenant_scope";
import { Empty, Field, Loading, Problem, Silent } from "./parts";
import { Payload } from "./payload";
import { Steady } from "./steady";
import { Pages, publisherName } from "./table";

const PAGE = 20;

function summaryOf({ messages: { length }, total, next }: MessagePage<unknown>, first: boolean, filtered: boolean): string {
  if (total !== null && total > length && !filtered) return `The ${first ? "first" : "next"} ${length} of ${count(total)}.`;
  const shown = plural(length, "message") + (first && !next ? "" : " on this page");
  return total !== null && filtered ? `${shown}; the list has ${count(total)} without filters.` : `${shown}.`;
}

function emptyText({ next }: MessagePage<unknown>, first: boolean, ofWholeList: string): string {
  if (next) return "No message matches so far. The next page searches further.";
  return first ? ofWholeList : "There are no more messages.";
}

interface ListProps<Message> {
  label: string;
  source: MessageSource<Message>;
  prefix?: string; // the address has the filters in PREFIXfilter and PREFIXclient
  limit?: number;
  empty: string;
  noMatch?: string;
  note?: string; // follows the count
  controls?: ComponentChildren; // beside the filters
  children: (messages: Message[], refresh: () => void) => ComponentChildren;
}

export function StoredMessages<Message>(props: ListProps<Message>) {
  const { label, source, prefix = "", limit = PAGE, empty, noMatch = "No message matches.", note, controls, children } = props;
  const tenant = useTenant();
  const route = useRoute();
  const typed = { filter: tenant.ownTopic(route.query[`${prefix}filter`]), client: tenant.ownId(route.query[`${prefix}client`]) };
  const set = (name: string, value: string) => replaceQuery(route, { ...route.query, [prefix + name]: value });
  const [filter, client] = [useSettled(typed.filter), useSettled(typed.client)];
  const list = JSON.stringify([source.key, filter, client]);
  const [cursors, setCursors] = useCursors(list);
  const query = { filter: tenant.wholeFilter(filter), publisher: tenant.wholeId(client), limit, cursor: cursors.at(-1) };
  const { data, error, refresh } = usePoll(`${list} ${query.cursor}`, (signal) => readPage(source, query, signal), 2_000);
  const [first, filtered] = [cursors.length === 0, filter !== "" || client !== ""];
  return (
    <section class="stored" aria-label={`List: ${label}`}>
      {(data?.total !== 0 || filtered) && (
        <form class="filters" role="search" aria-label={label} onSubmit={(event) => event.preventDefault()}>
          <Field
            id={`${prefix}filter`} label="Topic filter" value={typed.filter} mono placeholder="#"
            onInput={(value) => set("filter", tenant.wholeTopic(value))}
          />
          <Field id={`${prefix}client`} label="From client id" value={typed.client} onInput={(value) => set("client", value)} mono />
          {controls}
        </form>
      )}
      <Problem error={tenant.topicError(filter) ?? error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data?.unknown_publishers && (
        <div class="notice notice-warn" role="status">Messages whose publisher is not recorded are left out. Filter them by topic.</div>
      )}
      {data?.messages.length === 0 && <Empty>{emptyText(data, first, filtered ? noMatch : empty)}</Empty>}
      {data && data.messages.length > 0 && (
        <>
          <p class="quiet">{summaryOf(data, first, filtered)} {note}</p>
          {children(data.messages, refresh)}
        </>
      )}
      {data && <Pages cursors={cursors} next={data.next ?? null} turn={setCursors} />}
    </section>
  );
}

interface PayloadProps<Message> {
  source: MessageSource<Message>;
  message: Message;
  children?: ComponentChildren; // more buttons
}

export function StoredPayload<Message extends StoredMessage>({ source, message, children }: PayloadProps<Message>) {
  const { topic, payload_base64, payload_bytes } = filled(message);
  const start = useMemo(() => decodeBase64(payload_base64), [payload_base64]);
  const [lastRead, setRead] = useState<{ key: string; data?: typeof start; error?: unknown }>();
  const key = keyOf(source, message) + payload_base64; // a retained message may be replaced while it is open
  const read = lastRead?.key === key ? lastRead : undefined;
  const data = read?.data ?? start;
  const cut = data.length < payload_bytes;
  const withWhole = async (take?: (whole: typeof start) => void) => {
    try {
      const whole = cut ? await readPayload(source, message) : data;
      take?.(whole);
      setRead({ key, data: take ? read?.data : whole });
    } catch (error) {
      setRead({ key, error });
    }
  };
  const save = (whole: typeof start) => download(`${topic.replace(/[^\w-]/g, "_").slice(-100)}.bin`, whole);
  return (
    <div class="stored-payload">
      <Payload data={data} size={payload_bytes} decoded={message.decoded} />
      <Problem error={read?.error} />
      <div class="row">
        {cut && <button type="button" class="button button-small" onClick={() => withWhole()}>Show all</button>}
        <button type="button" class="button button-small" onClick={() => withWhole(save)}>Download</button>
        {children}
      </div>
    </div>
  );
}

interface RowsProps<Message> {
  source: MessageSource<Message>;
  messages: Message[];
  live?: boolean; // new messages arrive at the top; they wait while a row is open
  notes: (message: Message) => (string | null | undefined | false)[];
  actions: (message: Message) => ComponentChildren;
}

// A row opens to its payload. The keys keep an open dialog with its message while the list moves.
export function MessageRows<Message extends StoredMessage>({ source, messages, live, notes, actions }: RowsProps<Message>) {
  const tenant = useTenant();
  const [open, setOpen] = useState<string | null>(null);
  const row = (message: Message, key: string) => {
    if (message.topic === null) {
      return <li key={key} class="message-head"><span class="quiet">QoS 2, received by the client: PUBCOMP is missing</span></li>;
    }
    const from = message.client_id && `from ${publisherName(tenant.ownId(message.client_id))}`;
    return (
      <li key={key}>
        <button type="button" class="message-head" aria-expanded={open === key} onClick={() => setOpen(open === key ? null : key)}>
          <span class="mono">{tenant.ownTopic(message.topic)}</span>
          <span class="quiet">{[from, ...notes(message)].filter(Boolean).join(" · ")}</span>
        </button>
        {open === key && <StoredPayload source={source} message={message}>{actions(message)}</StoredPayload>}
      </li>
    );
  };
  const list = (shown: Message[]) => {
    const keys = shown.map((message) => keyOf(source, message));
    const twinsBefore = (index: number) => keys.slice(0, index).filter((key) => key === keys[index]).length;
    return <ul class="messages panel">{shown.map((message, index) => row(message, `${keys[index]} ${twinsBefore(index)}`))}</ul>;
  };
  return live ? <Steady rows={messages} held={open !== null}>{list}</Steady> : list(messages);
}
