// Follows a publish: its due time, the clients and the delaying rules whose queues hold it, its withdrawal from all, and its outcomes.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { PendingClient, ScheduledMessage } from "../lib/api_types";
import { compareTimes, count, moment, plural } from "../lib/format";
import { countMessages, readTotals, withdrawFromAll, type Query } from "../lib/pending";
import { useCursors, usePoll, useSettled } from "../lib/poll";
import { replaceQuery, type Route } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { FormButton, FormDialog } from "../ui/form_dialog";
import { OwnTopic } from "../ui/own_names";
import { Check, Empty, Facts, Field, Loading, Pill, Problem, Silent, Title } from "../ui/parts";
import { ClientLink, Pages, Table, type Column } from "../ui/table";
import { CommandOutcomes } from "./command_outcomes";
import { PublishForm } from "./publish_form";

const PAGE = 50; // rows from each node
const EVERY_MS = 3_000;

const COLUMNS: Column<PendingClient>[] = [
  { title: "Client id", head: true, cell: (row) => <ClientLink id={row.client_id} /> },
  { title: "State", cell: (row) => <Pill>{row.connected ? "connected" : "offline"}</Pill> },
  { title: "Message", cell: (row) => (row.sent ? "sent, not acknowledged" : "not sent") },
  { title: "Topic", class: "words", cell: (row) => <span class="mono"><OwnTopic name={row.topic} /></span> },
  { title: "Published", wide: true, class: "nowrap", cell: (row) => moment(row.received_at) },
];

const SCHEDULED_COLUMNS: Column<ScheduledMessage>[] = [
  { title: "Topic", head: true, cell: (row) => <span class="mono break"><OwnTopic name={row.topic} /></span> },
  { title: "Due", class: "nowrap", cell: (row) => moment(row.due_at) },
  { title: "Id", cell: (row) => <span class="mono break">{row.id}</span> },
  { title: "Scheduled", wide: true, class: "nowrap", cell: (row) => moment(row.received_at) },
];

// A page may be empty although more follow.
async function readRows(query: Query, cursor: string, signal: AbortSignal) {
  let page = await ask("GET pending", { parameters: { ...query, cursor, limit: PAGE }, signal });
  while (page.clients.length === 0 && !page.scheduled_messages && page.next) {
    page = await ask("GET pending", { parameters: { ...query, cursor: page.next, limit: PAGE }, signal });
  }
  page.clients.sort((a, b) => a.client_id.localeCompare(b.client_id, "en", { numeric: true }));
  page.scheduled_messages?.sort((a, b) => compareTimes({ time: a.due_at }, { time: b.due_at }));
  return page;
}

function Rows({ query }: { query: Query }) {
  const [cursors, setCursors] = useCursors("");
  const cursor = cursors.at(-1) ?? "";
  const { data, error } = usePoll(`pending clients ${cursor}`, (signal) => readRows(query, cursor, signal), EVERY_MS);
  if (!data) return error ? <Problem error={error} /> : <Loading />;
  const scheduled = data.scheduled_messages;
  return (
    <>
      {scheduled && (
        <Table cards label="Scheduled" columns={SCHEDULED_COLUMNS} rows={scheduled} keyOf={(row) => String(scheduled.indexOf(row))} />
      )}
      {!scheduled && data.clients.length === 0 && <Empty>Nothing more waits.</Empty>}
      {data.clients.length > 0 && <Table cards label="Clients" columns={COLUMNS} rows={data.clients} keyOf={(row) => row.client_id} />}
      {data.clients.length > 0 && <p class="quiet">A row shows one message of its client. More may match.</p>}
      <Pages cursors={cursors} next={data.next} turn={setCursors} />
    </>
  );
}

function WithdrawForm({ query, close, done }: { query: Query; close: () => void; done: () => void }) {
  const { data, error } = usePoll("count", (signal) => countMessages(query, signal), 0);
  const [force, setForce] = useState(false);
  const holders = [
    data?.scheduled && "the schedule", data?.waiting && plural(data.waiting, "client"), data?.delayed && "the rules that delay them",
  ].filter(Boolean);
  const title = data?.messages
    ? `Withdraw ${data.exact ? "" : "at least "}${plural(data.messages, "message")} from ${holders.join(" and ")}?`
    : "Withdraw from all?";
  const submit = async () => {
    const text = await withdrawFromAll(query, force);
    done();
    return text;
  };
  return (
    <FormDialog title={title} action="Withdraw from all" danger waiting={!data && !error} submit={submit} close={close}>
      {!data && !error && <p role="status">Counting the messages…</p>}
      <Problem error={error} hint="The messages are not counted, and each client may have many." />
      {data?.messages === 0 && <p>No such message waits now.</p>}
      {data && !data.exact && <p>Not all queues were counted, so there may be many more.</p>}
      <p>Messages that have been sent stay, and so does a retained copy. The others are lost. This cannot be undone.</p>
      {!!data?.offline && <Check label="Also from offline clients that were sent it, and may have it" checked={force} onInput={setForce} />}
    </FormDialog>
  );
}

function Progress({ query }: { query: Query }) {
  const { data, error, refresh } = usePoll("pending", (signal) => readTotals(query, signal), EVERY_MS);
  if (!data) return error ? <Problem error={error} /> : <Loading />;
  const facts: [string, string][] = [
    ["Waits for", plural(data.waiting, "client")], ["Offline", count(data.offline)], ["Connected", count(data.waiting - data.offline)],
  ];
  if (data.delayed > 0) facts.push(["Delayed in rules", plural(data.delayed, "message")]);
  if (data.scheduled > 0) facts.unshift(["Scheduled", plural(data.scheduled, "message")]);
  const held = data.waiting + data.delayed + data.scheduled > 0;
  return (
    <>
      <Problem error={error} />
      <Silent nodes={data.silent} />
      {data.unread > 0 && <div class="notice notice-warn" role="status">Left out while they move: {plural(data.unread, "queue")}.</div>}
      {data.other && (
        <div class="notice" role="status">
          Messages with this id that may be replies, another tenant's, or delayed under another topic are left out, as
          on <OwnTopic name={data.other} />. If that is the command, enter its topic as the filter.
        </div>
      )}
      {!held && (
        <Empty>
          No such message waits for its due time, for a client with a durable session, or in a rule with a delay. It was acknowledged,
          has expired, was dropped or withdrawn, or was never queued.
        </Empty>
      )}
      {held && (
        <>
          <div class="panel"><Facts rows={facts} /></div>
          <FormButton
            needs="DELETE pending" label="Withdraw from all" danger
            form={(close) => <WithdrawForm query={query} close={close} done={refresh} />}
          />
          {data.waiting + data.scheduled > 0 && <Rows query={query} />}
        </>
      )}
    </>
  );
}

export function PendingScreen({ route }: { route: Route }) {
  const tenant = useTenant();
  const { id = "", filter = "" } = route.query;
  const own = tenant.ownTopic(filter);
  const query = { id: useSettled(id), filter: tenant.wholeFilter(useSettled(own)), prefix: tenant.idPrefix };
  const form = (close: () => void) => <PublishForm command to="" close={close} />;
  return (
    <>
      <Title aside={<FormButton needs="POST publish" label="Send a command" primary form={form} />}>Pending messages</Title>
      <form class="filters" role="search" aria-label="Pending messages" onSubmit={(event) => event.preventDefault()}>
        <Field id="publish" label="Id of the publish" value={id} onInput={(value) => replaceQuery(route, { id: value, filter })} mono />
        <Field
          id="filter" label="Topic filter" value={own} mono
          onInput={(value) => replaceQuery(route, { id, filter: tenant.wholeTopic(value) })}
        />
      </form>
      {query.id && <><CommandOutcomes id={query.id} topic={route.query.topic} /><h2>Waiting</h2></>}
      {query.id || query.filter
        ? <Progress key={JSON.stringify(query)} query={query} />
        : <Empty>Enter the id of a publish or a topic filter, to see which queues still hold that message.</Empty>}
    </>
  );
}
