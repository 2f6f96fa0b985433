// Bridges, webhooks, databases and Kafka: how each is doing, and what its target has refused.
import type { ComponentChildren } from "preact";
import { ask } from "../lib/api";
import type { Connector, DeadLetter, Overview } from "../lib/api_types";
import { useAllowed } from "../lib/caller";
import { hasTrial, isStuck, receives, sends, troubleOf } from "../lib/connectors";
import { PUT_DEFINITION } from "../lib/definitions";
import { bytes, count, duration, moment, plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import type { MessageSource } from "../lib/stored_messages";
import { ConfirmButton } from "../ui/confirm";
import { FormButton } from "../ui/form_dialog";
import { Empty, Facts, Loading, Pill, Problem, Silent, Title, type Tone } from "../ui/parts";
import { MessageRows, StoredMessages } from "../ui/stored_messages";
import { Below, NameLink, Table, type Column } from "../ui/table";
import { ConnectorForm } from "./connector_form";
import { TryConnector } from "./connector_trial";
import { DeadLetterAction } from "./dead_letters";
import { DeleteDefinition } from "./definition_dialog";
import { EditDefinition, useStored } from "./definitions";
import { FillingNotices } from "./filling_queues";
import { ConnectorQueue } from "./session_queue";

const TONES: Record<Connector["state"], Tone> = {
  offline: "bad", starting: "plain", running: "good", retrying: "warn", failing: "bad", paused: "plain",
};

type Order = `POST connectors/{name}/${"pause" | "resume" | "copy" | "skip" | "dead/replay"}` | typeof DROP;

const REPLAY = "POST connectors/{name}/dead/replay";
const DROP = "DELETE connectors/{name}/dead";

const oldestOf = (row: Connector) => (row.oldest_seconds ? duration(row.oldest_seconds) : "–");

export const errorOf = (row: Connector) => (isStuck(row) ? row.last_error : row.warning);

export function State({ row }: { row: Connector }) {
  if (row.state === "running" && row.dead_letters > 0) return <><Pill tone="warn">running</Pill><Below>has dead letters</Below></>;
  return row.untried ? <Pill>untried</Pill> : <Pill tone={TONES[row.state]}>{row.state}</Pill>;
}

const COLUMNS: Column<Connector>[] = [
  { title: "Name", head: true, cell: (row) => <NameLink href={hashOf("connectors", row.name)} name={row.name} /> },
  { title: "Type", cell: (row) => row.type },
  { title: "State", cell: (row) => <State row={row} /> },
  { title: "Sent", number: true, cell: (row) => (sends(row) ? count(row.sent) : null) },
  { title: "Rows", number: true, wide: true, cell: (row) => count(row.rows) },
  { title: "Received", number: true, wide: true, cell: (row) => (receives(row) ? count(row.received) : null) },
  { title: "Queued", number: true, cell: (row) => count(row.queued_messages) },
  { title: "Oldest", number: true, wide: true, cell: oldestOf },
  { title: "Dead letters", number: true, cell: (row) => count(row.dead_letters) },
  { title: "Error", class: "words", cell: errorOf },
];

const newForm = (close: () => void) => <ConnectorForm close={close} saved={(name) => location.assign(hashOf("connectors", name))} />;

export function ConnectorsScreen() {
  const links = [
    useAllowed("GET definitions") && <a key="definitions" class="button" href={hashOf("definitions")}>Definitions</a>,
    useAllowed("POST rules/try") && <a key="sql" class="button" href={hashOf("sql")}>Try SQL</a>,
    <FormButton key="new" needs={PUT_DEFINITION} label="New connector" primary form={newForm} />,
  ];
  const { data, error } = usePoll("connectors", (signal) => ask("GET connectors", { signal }));
  return (
    <>
      <Title aside={<div class="row">{links}</div>}>Connectors</Title>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data?.connectors.length === 0 && <Empty>There are no rules, bridges, webhooks or other connectors.</Empty>}
      {data && data.connectors.length > 0 && (
        <Table cards label="Connectors" columns={COLUMNS} rows={data.connectors} keyOf={(row) => row.name} />
      )}
    </>
  );
}

function Actions({ row, changed }: { row: Connector; changed: () => void }) {
  const backlog = sends(row) ? "Its queue grows" : "Records wait in Kafka";
  const letters = plural(row.dead_letters, "dead letter");
  const button = (verb: string, what: string, text: string, request: Order) => (
    <ConfirmButton
      key={verb} needs={request} label={what === row.name ? verb : `${verb} ${what}`} question={`${verb} ${what}?`} text={text}
      danger={request === DROP} done={changed}
      act={async () => {
        await ask(request, { parameters: { name: row.name } });
        return `${verb} ${what}: done.`;
      }}
    />
  );
  return (
    <>
      {row.state === "paused"
        ? button("Resume", row.name, "It delivers what has waited meanwhile.", "POST connectors/{name}/resume")
        : button("Pause", row.name, `${backlog} until it is resumed, also after a restart.`, "POST connectors/{name}/pause")}
      {row.type === "mqtt" &&
        button("Copy", "retained messages again", "The bridge fetches and sends them anew.", "POST connectors/{name}/copy")}
      {isStuck(row) && button("Skip", "failing messages", "These messages become dead letters.", "POST connectors/{name}/skip")}
      {row.dead_letters > 0 && button("Replay", letters, "They go to the end of the queue, behind newer messages.", REPLAY)}
      {row.dead_letters > 0 && button("Drop", letters, "They are lost. This cannot be undone.", DROP)}
    </>
  );
}

function DeadLetters({ name, changed }: { name: string; changed: () => void }) {
  const source: MessageSource<DeadLetter> = {
    key: `dead letters ${name}`,
    read: (query, signal) => ask("GET connectors/{name}/dead", { parameters: { ...query, name }, signal }),
    idOf: (letter) => letter.letter_id,
    timeOf: (letter) => letter.refused_at,
  };
  const actions = ({ letter_id: id, topic }: DeadLetter, refresh: () => void) => {
    const done = () => {
      refresh();
      changed();
    };
    return id && ([REPLAY, DROP] as const).map((request) => (
      <DeadLetterAction key={request} request={request} name={name} id={id} topic={topic} done={done} />
    ));
  };
  return (
    <StoredMessages label="Dead letters" source={source} prefix="dead_" empty="There are no dead letters.">
      {(messages, refresh) => (
        <MessageRows
          source={source} messages={messages} notes={(letter) => [letter.reason, moment(letter.refused_at)]}
          actions={(letter) => actions(letter, refresh)}
        />
      )}
    </StoredMessages>
  );
}

type Fact = [string, ComponentChildren];

function factsOf(row: Connector): Fact[] {
  const only = (applies: unknown, ...facts: Fact[]) => (applies ? facts : []);
  return [
    ["State", <State key="state" row={row} />],
    ["Since", moment(row.since)],
    ["Runs on", row.node ?? "–"],
    ["Type", row.type],
    ["Target", <span key="target" class="mono break">{row.target}</span>],
    ["Topics", row.topics?.map((topic) => <p key={topic} class="mono">{topic}</p>) ?? "–"],
    ...only(row.table, ["Table", row.table]),
    ...only(row.delay_seconds, ["Delay", duration(row.delay_seconds ?? 0)], ["Next due", moment(row.next_due_at)]),
    ...only(
      sends(row), ["Queued", `${count(row.queued_messages)} (${bytes(row.queued_bytes)})`], ["Queues QoS 0", row.queue_qos0 ? "yes" : "no"],
      ["Oldest", oldestOf(row)], ["Sent", count(row.sent)],
    ),
    ...only(typeof row.rows === "number", ["Rows", count(row.rows)]),
    ...only(receives(row), ["Received", count(row.received)]),
    ["Filtered", count(row.filtered)],
    ["Retried", count(row.retried)],
    ["Dropped or expired", count(row.dropped + row.expired)],
    ["Last error", row.last_error ? `${row.last_error} (${moment(row.last_error_at)})` : "–"],
    ["Last notice", row.last_notice ? `${row.last_notice} (${moment(row.last_notice_at)})` : "–"],
  ];
}

export function ConnectorScreen({ name, list, overview }: { name: string; list: "connectors" | "rules"; overview: Overview | null }) {
  const { data, error, refresh } = usePoll(`connector ${name}`, (signal) =>
    ask("GET connectors/{name}", { parameters: { name }, signal }));
  const mayTry = useAllowed("POST rules/try");
  const { stored, refresh: reread } = useStored("connectors", name);
  const actions = data && (
    <div class="row">
      {stored && <EditDefinition stored={stored} saved={reread} />}
      {hasTrial(data) && <TryConnector connector={data} />}
      <Actions row={data} changed={refresh} />
      {stored && <DeleteDefinition stored={stored} done={() => location.assign(hashOf(list))} />}
    </div>
  );
  // With the name, Save changes this rule.
  const trial: Record<string, string> = stored
    ? { kind: "connectors", name }
    : { select: data?.select ?? "", topic: data?.topics?.[0] ?? "" };
  return (
    <>
      <a class="back" href={hashOf(list)}>All {list}</a>
      <Title aside={actions}><span class="mono break">{name}</span></Title>
      <Problem error={error} />
      {!data && !error && <Loading />}
      {data && (
        <>
          <FillingNotices overview={overview} of={`$connector/${name}`} />
          {isStuck(data) && <div class={`notice notice-${TONES[data.state]}`} role="status">{troubleOf(data)}</div>}
          {data.untried && <p class="notice">The connector is ready. Its first message will show whether the target works.</p>}
          {data.warning && <div class="notice notice-warn" role="status">{data.warning}</div>}
          <div class="panel"><Facts rows={factsOf(data)} /></div>
          {data.sql && <><h2>SQL</h2><pre class="panel rules">{data.sql}</pre></>}
          {data.select && <><h2>Rule</h2><pre class="panel rules">{data.select}</pre></>}
          {data.select && mayTry && <a href={hashOf("sql", null, trial)}>Try it</a>}
          {sends(data) && <h2>Waiting messages</h2>}
          {sends(data) && data.node && <ConnectorQueue name={name} connected={data.state !== "paused" && !data.delay_seconds} />}
          {!data.node && <Empty>No node runs this connector now.</Empty>}
          <h2>Dead letters</h2>
          <DeadLetters name={name} changed={refresh} />
        </>
      )}
    </>
  );
}
