// Runs the SQL of a rule or a check on a sample or a live message. Nothing is published until it is saved.
import { useRef, useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { SqlRow, SqlTrial, SqlTrialRequest } from "../lib/api_types";
import { listOf, PUT_DEFINITION, type Revised } from "../lib/definitions";
import { forAllDevices } from "../lib/device_topics";
import { compareTimes, moment } from "../lib/format";
import { asText, decodeBase64, preview } from "../lib/payload";
import { usePoll } from "../lib/poll";
import { hashOf, type Route } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { overlap } from "../lib/topic_filters";
import { guessResults, type TrialMessage } from "../lib/trials";
import { FilterList } from "../ui/filter_list";
import { FormButton } from "../ui/form_dialog";
import { Check, Choice, Empty, Field, Loading, Problem, TextArea, Title } from "../ui/parts";
import { Table, type Column } from "../ui/table";
import { SqlForm } from "./definition_forms";
import { useStored } from "./definitions";

type Sql = Pick<SqlTrialRequest, "select" | "require" | "publish_to">;

const KINDS: [string, string][] = [["select", "Rule"], ["require", "Check"]];
const FAILURES: Record<string, string> = { invalid: "The SQL is wrong", dead: "It would be a dead letter", failed: "It fails the check" };

// For the topic fleet/DEVICE/telemetry below a tenant's prefix.
// A retained normal reading deletes the alarm that a retained hot one has left.
const exampleFor = (prefix: string) =>
  `SELECT '${prefix}alarms/' || level(${prefix.split("/").length + 1}) AS topic, iif(hot, payload, '') AS payload\n` +
  "FROM (SELECT *, as_number('temperature') > 80 AS hot FROM messages)\nWHERE hot OR retain";

// SQL has whole names, so its result may be outside the selected tenant.
function ResultLink({ row: { topic, payload } }: { row: SqlRow }) {
  const scope = useTenant();
  const tenant = scope.hasTopic(topic) ? scope.name : "";
  return <a class="mono" href={hashOf("explain", null, { tenant, topic, payload: payload ?? "" })}>{topic}</a>;
}

const COLUMNS: Column<SqlRow>[] = [
  { title: "Topic", head: true, cell: (row) => <ResultLink row={row} /> },
  { title: "QoS", number: true, cell: (row) => row.qos },
  { title: "Retain", cell: (row) => (row.retain ? "yes" : "no") },
  { title: "Payload", class: "words", cell: (row) => <span class="mono">{row.payload ?? preview(decodeBase64(row.payload_base64))}</span> },
];
const DUE_COLUMN: Column<SqlRow> = { title: "Due", class: "nowrap", cell: (row) => moment(row.due_at ?? null) };

export function SqlResult({ trial }: { trial: SqlTrial }) {
  const { warnings = [], missing_fields: missing = [] } = trial;
  return (
    <>
      {warnings.map((text) => <div key={text} class="notice notice-warn" role="status">Warning: {text}</div>)}
      {missing.length > 0 && <p class="quiet">Missing or null: <span class="mono">{missing.join(", ")}</span></p>}
      <SqlOutcome trial={trial} />
    </>
  );
}

function SqlOutcome({ trial: { result, error, rows } }: { trial: SqlTrial }) {
  if (error) return <div class="notice notice-bad" role="alert">{FAILURES[result]}: {error}</div>;
  if (result === "passed") return <div class="notice notice-good" role="status">It passes the check.</div>;
  if (rows.length === 0) return <Empty>No rows: the rule would skip this message.</Empty>;
  const columns = rows.some((row) => row.due_at) ? [...COLUMNS, DUE_COLUMN] : COLUMNS;
  return <Table cards label="Rows" columns={columns} rows={rows} keyOf={(row) => String(rows.indexOf(row))} />;
}

async function newestMessage(filter: string, signal: AbortSignal) {
  const { topics } = await ask("GET topics", { parameters: { filter }, signal });
  const all = topics.flatMap(({ topic, messages }) => messages.map((message) => ({ topic, ...message })));
  return all.sort(compareTimes).pop();
}

function LiveTrial({ sql, filter, tried }: { sql: Sql; filter: string; tried: (message: TrialMessage) => void }) {
  const { data, error } = usePoll("live sql", async (signal) => {
    const message = await newestMessage(filter, signal);
    if (!message) return { note: `Waiting for a message on ${filter}.` };
    const { topic, payload_base64, qos, retain, properties } = message;
    const bytes = decodeBase64(payload_base64);
    if (bytes.length < message.payload_bytes || !properties) {
      return { note: `The message on ${topic} is too large to watch. Without wildcards, the limit is 64 KiB.` };
    }
    const publisher = { client_id: message.client_id ?? "", user_name: message.username ?? "" };
    const sample = { ...properties, ...publisher, topic, payload_base64, qos, retain };
    tried(sample);
    const trial = await ask("POST rules/try", { body: { ...sql, ...sample } });
    return { note: `${topic} ${message.decoded?.json ?? asText(bytes) ?? preview(bytes)}`, trial };
  }, 2_000);
  return (
    <>
      <Problem error={error} />
      <p class="mono break">{data?.note}</p>
      {data?.trial && <SqlResult trial={data.trial} />}
    </>
  );
}

// The address may name a stored rule or check, which Save then changes. It is read once, like the text that is edited.
export function SqlScreen({ route }: { route: Route }) {
  const { kind = "", name } = route.query;
  const { stored, loaded, error } = useStored(kind, name, 0);
  if (!name || stored) return <SqlTrialForm route={route} opened={stored} />;
  if (!loaded) return error ? <Problem error={error} /> : <Loading />;
  return <Empty>There is no rule or check {name} that you can change. <a href={hashOf("rules")}>All rules</a></Empty>;
}

function SqlTrialForm({ route, opened }: { route: Route; opened?: Revised }) {
  const tenant = useTenant();
  const [latest, setLatest] = useState(opened); // what the next Save changes
  const old = opened?.fields;
  const watched = old ? listOf(old.from ?? old.topics)[0] : route.query.topic;
  const [kind, setKind] = useState(opened?.kind === "checks" ? "require" : "select");
  const stored = latest?.kind === (kind === "select" ? "connectors" : "checks") ? latest : undefined;
  const [text, setText] = useState(String(old?.[kind] ?? route.query.select ?? exampleFor(tenant.topicPrefix)));
  const [topic, setTopic] = useState(tenant.ownTopic(watched ?? "fleet/sensor-1/telemetry"));
  const whole = tenant.wholeFilter(topic);
  const [live, setLive] = useState(Boolean(watched));
  const [payload, setPayload] = useState('{"temperature": 85}');
  const [client, setClient] = useState(tenant.ownId(route.query.client));
  const [user, setUser] = useState(tenant.ownUser(route.query.username));
  const [shown, setShown] = useState<{ trial?: SqlTrial; error?: unknown; watch?: { sql: Sql; filter: string } }>({});
  const lastLive = useRef<TrialMessage | undefined>(undefined);
  const sample = { topic: whole, payload, client_id: tenant.wholeId(client || user), user_name: tenant.wholeUser(user) };
  const [typedResults, setResults] = useState<string[]>();
  const results = typedResults ?? (stored ? listOf(stored.fields?.publish_to) : [guessResults(text)]);
  const publishes = kind === "select" && results.length > 0; // the statement of another connector has no such limit
  const reads = listOf(stored?.fields?.from ?? stored?.fields?.topics);
  const run = (event: Event) => {
    event.preventDefault();
    const sql = kind === "select" ? { select: text, publish_to: results.filter(Boolean) } : { require: text };
    if (live) setShown({ watch: { sql, filter: whole } });
    else ask("POST rules/try", { body: { ...sql, ...sample } }).then((trial) => setShown({ trial }), (error) => setShown({ error }));
  };
  const fleet = tenant.wholeFilter(forAllDevices(topic, [client, user]));
  const form = (close: () => void) => {
    const message = live ? lastLive.current : /[+#]/.test(whole) ? undefined : sample;
    const saved = (definition: Revised) => {
      setLatest(definition);
      setResults(undefined);
    };
    return (
      <SqlForm
        isRule={kind === "select"} sql={text} message={message} publishTo={results} topic={fleet} stored={stored}
        close={close} saved={saved}
      />
    );
  };
  return (
    <>
      <a class="back" href={hashOf("rules")}>All rules</a>
      <Title aside={<FormButton needs={PUT_DEFINITION} label="Save" form={form} />}>Try SQL</Title>
      <p class="quiet">What {stored?.name ?? "a rule or a check"} would do with a message. Nothing is published until you save it.</p>
      {tenant.name && <p class="quiet break">SQL reads and returns whole names. It sees this topic as <code>{whole}</code>.</p>}
      <form class="panel form-grid" onSubmit={run}>
        {!opened && <Choice id="kind" label="Kind" value={kind} onInput={setKind} options={KINDS} />}
        <Field id="topic" label={live ? "Topic filter" : "Topic"} value={topic} onInput={setTopic} mono required />
        {!live && <Field id="client" label="Client id (optional)" value={client} onInput={setClient} mono />}
        {!live && <Field id="user" label="User name (optional)" value={user} onInput={setUser} mono />}
        <div class="form-wide">
          <TextArea id="sql" label={kind === "select" ? "Statement" : "Condition"} value={text} onInput={setText} />
        </div>
        {publishes && <FilterList id="tried-results" label="May publish to" filters={results} onInput={setResults} optional />}
        {!live && <div class="form-wide"><TextArea id="payload" label="Payload" value={payload} onInput={setPayload} rows={2} /></div>}
        <div class="row form-wide">
          <button type="submit" class="button button-full">Run</button>
          <Check label="Use live messages" checked={live} onInput={setLive} />
        </div>
      </form>
      <Problem error={tenant.topicError(topic) ?? shown.error} />
      {reads.length > 0 && !reads.some((filter) => overlap(filter, whole)) && (
        <div class="notice notice-warn" role="status">{stored?.name} does not read this topic, only {reads.join(", ")}.</div>
      )}
      {shown.trial && <SqlResult trial={shown.trial} />}
      {shown.watch && <LiveTrial key={JSON.stringify(shown.watch)} {...shown.watch} tried={(message) => (lastLive.current = message)} />}
    </>
  );
}
