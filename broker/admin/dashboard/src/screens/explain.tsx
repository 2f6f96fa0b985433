// What would happen to a message of a topic, and why. Nothing is published.
import { Fragment } from "preact";
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { Ban, Explanation, Publisher, Receiver } from "../lib/api_types";
import { banOfClient, useBans, withoutLifted } from "../lib/bans";
import { plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { countReceivers } from "../lib/receivers";
import { hashOf, type Route } from "../lib/route";
import { tenantOfId, TenantScope, useTenant, WHOLE_CLUSTER } from "../lib/tenant_scope";
import { findTenant } from "../lib/tenants";
import { Choice, Empty, Field, Loading, Pill, Problem, Silent, Title } from "../ui/parts";
import { Below, ClientLink, Table, type Column } from "../ui/table";
import { ProblemSentences } from "./problems";
import { SqlResult } from "./sql";

// A receiver outside the tenant has subscribed with the whole filter.
function Filter({ row }: { row: Receiver }) {
  const tenant = useTenant();
  const view = tenant.hasId(row.client_id) ? tenant : WHOLE_CLUSTER;
  return <><span class="mono">{view.ownTopic(row.filter)}</span><Below>{row.share && `group ${view.ownGroup(row.share)}`}</Below></>;
}

const COLUMNS: Column<Receiver>[] = [
  { title: "Client id", head: true, cell: (row) => (row.client_id ? <ClientLink id={row.client_id} /> : "(any)") },
  { title: "Would", cell: (row) => <Pill>{row.would}</Pill> },
  { title: "Why", class: "words", cell: (row) => <>{row.why || "–"}<Below>{row.rule && `Rule: ${row.rule}`}</Below></> },
  { title: "Filter", class: "words", cell: (row) => <Filter row={row} /> },
  { title: "QoS", number: true, cell: (row) => row.qos },
  {
    title: "Node", class: "nowrap",
    cell: (row) => <>{row.edge ?? row.node ?? "–"}<Below>{row.edge && row.owner !== row.edge && `owner ${row.owner}`}</Below></>,
  },
];

const ACTIONS: [string, string][] = [["publish", "Publish"], ["retain", "Publish retained"], ["subscribe", "Subscribe"]];

function permissionText({ client_id, username, allowed, rule, why }: Publisher, action: string, tenant: TenantScope): string {
  const who = `${tenant.ownId(client_id)}${username ? ` as user ${tenant.ownUser(username)}` : ""}`;
  if (allowed === null) return `Whether ${who} may ${action} here depends on its user, which is not known: enter it. `;
  const reasons = [rule && `Rule: ${rule}. `, why && `(${why}) `].filter(Boolean).join("");
  return `${who} ${allowed ? "may" : "may not"} ${action} here. ${reasons}`;
}

function SubscriberVerdict({ subscriber }: { subscriber: Publisher }) {
  const tenant = useTenant();
  const tone = subscriber.allowed === false ? "bad" : subscriber.allowed ? "good" : "warn";
  return (
    <div class={`notice notice-${tone}`} role="status">
      {permissionText(subscriber, "subscribe", tenant)}It is {subscriber.subscribed ? "subscribed" : "not subscribed"}.
    </div>
  );
}

function Verdict({ answer, retain }: { answer: Explanation; retain: boolean }) {
  const tenant = useTenant();
  const { deliver, queue, drop } = countReceivers(answer.receivers);
  const stuck = answer.receivers.filter(({ connector }) => connector && (connector.state !== "running" || connector.dead_letters > 0));
  const doubtful = answer.publisher?.allowed === null || stuck.length > 0 || drop > 0;
  return (
    <div class={`notice notice-${answer.publisher?.allowed === false ? "bad" : doubtful ? "warn" : "good"}`} role="status">
      {answer.publisher && permissionText(answer.publisher, retain ? "publish a retained message" : "publish", tenant)}
      {`${plural(deliver, "client")} would be sent it, ${queue} would find it in their queue, ${drop} would not get it. `}
      {answer.receivers.some((each) => each.share) && "A shared group counts as one client, because one member gets the message. "}
      {answer.truncated && "There are more receivers than these. "}
      {answer.format && `Its payload has the format ${answer.format}. `}
      {answer.stamps && `The broker stamps it with ${answer.stamps.join(", ")}. `}
      {answer.retained ? "The topic has a retained message." : "The topic has no retained message."}
    </div>
  );
}

function ChecksAndRules({ answer: { checks = [], rules = [] } }: { answer: Explanation }) {
  const all = [
    ...checks.map((check) => ({ title: `Check ${check.name} (${check.action})`, sql: check.require, trial: check.trial })),
    ...rules.map((rule) => ({ title: `Rule ${rule.name}`, sql: rule.select, trial: rule.trial })),
  ];
  return all.map(({ title, sql, trial }) => (
    <Fragment key={title}><h2>{title}</h2><pre class="panel rules">{sql}</pre>{trial && <SqlResult trial={trial} />}</Fragment>
  ));
}

// A tenant's client is denied every topic outside its tenant, which is seldom the question.
function TenantHint({ query }: { query: Route["query"] }) {
  const { topic = "", client = "", username = "" } = query;
  const name = tenantOfId(client) || /^([^:]+):/.exec(username)?.[1];
  const { data } = usePoll("tenant", async (signal) => (name ? findTenant(name, signal) : null), 0);
  const tenant = new TenantScope(data?.name, data?.topic_prefix);
  if (tenant.hasTopic(topic) || tenant.topicError(topic)) return null;
  return (
    <p class="notice notice-warn">
      What this client calls {topic} is {tenant.wholeTopic(topic)}.{" "}
      <a href={hashOf("explain", null, { ...query, tenant: tenant.name })}>Explain it inside the tenant {tenant.name}</a>
    </p>
  );
}

// The node's explanation judges only the access rules.
function Banned({ ban, action }: { ban: Ban; action: string }) {
  const tenant = useTenant();
  const name = ban.client_id ? tenant.ownId(ban.client_id) : tenant.ownUser(ban.user_name ?? "");
  return (
    <div class="notice notice-bad" role="status">
      {!ban.client_id && "The user "}{name} is banned{ban.node && ` on ${ban.node}`}, so it cannot connect or {action}
      {ban.node && " there"}. <a href={hashOf("bans", null, { text: name })}>Show the ban</a>
    </div>
  );
}

function Result({ query: { topic = "", client, username, action, payload } }: { query: Route["query"] }) {
  const flag = (name: string) => action === name || undefined;
  const parameters = { topic, client_id: client, username, payload, subscribe: flag("subscribe"), retain: flag("retain") };
  const { data, error } = usePoll("explain", (signal) => ask("GET explain", { parameters, signal }), 2_000);
  const bans = useBans(Boolean(client || username)).data;
  if (error) return <Problem error={error} />;
  if (!data) return <Loading />;
  const user = username || (data.publisher ?? data.subscriber)?.username;
  const ban = banOfClient(bans, client ?? "", user);
  if (ban) return <Banned ban={ban} action={data.publisher ? "publish" : "subscribe"} />;
  if (data.banned_address) {
    return (
      <div class="notice notice-bad" role="status">
        The last address of <ClientLink id={client ?? ""} /> is banned, so it cannot connect from there.{" "}
        <a href={hashOf("bans", null, { text: data.banned_address, tenant: "" })}>Show the ban of {data.banned_address}</a>
      </div>
    );
  }
  const problems = withoutLifted(data.problems ?? [], bans, client ?? "", user);
  const keyOf = (row: Receiver) => `${row.client_id} ${row.node} ${row.share} ${row.filter}`;
  return (
    <>
      <Silent nodes={data.silent_nodes} />
      {data.subscriber && !data.publisher ? <SubscriberVerdict subscriber={data.subscriber} /> : (
        <>
          <Verdict answer={data} retain={action === "retain"} />
          <ChecksAndRules answer={data} />
          <h2>Receivers</h2>
          {data.receivers.length === 0
            ? <Empty>No client would get it.</Empty>
            : <Table cards label="Receivers" columns={COLUMNS} rows={data.receivers} keyOf={keyOf} />}
        </>
      )}
      {client && problems.length > 0 ? (
        <>
          <h2>Recent problems of <ClientLink id={client} /></h2>
          <ProblemSentences id={client} username={username} problems={problems} />
        </>
      ) : null}
    </>
  );
}

export function ExplainScreen({ route }: { route: Route }) {
  const tenant = useTenant();
  const asked = {
    topic: tenant.ownTopic(route.query.topic), client: tenant.ownId(route.query.client), username: tenant.ownUser(route.query.username),
  };
  const whole = (own: typeof asked) =>
    ({ topic: tenant.wholeTopic(own.topic), client: tenant.wholeId(own.client), username: tenant.wholeUser(own.username) });
  const refusal = tenant.topicError(asked.topic);
  const [topic, setTopic] = useState(asked.topic);
  const [client, setClient] = useState(asked.client);
  const [username, setUsername] = useState(asked.username);
  const [payload, setPayload] = useState(route.query.payload ?? "");
  const [action, setAction] = useState(route.query.action ?? "publish");
  return (
    <>
      <Title>Explain a topic</Title>
      <p class="quiet">Whether a client may publish or subscribe, and who would get a message now. Nothing is published.</p>
      <form
        class="filters"
        onSubmit={(event) => {
          event.preventDefault();
          location.hash = hashOf("explain", null, { ...whole({ topic, client, username }), action, payload });
        }}
      >
        <Choice id="action" label="Action" value={action} onInput={setAction} options={ACTIONS} />
        <Field id="topic" label="Topic" value={topic} onInput={setTopic} mono required placeholder="plant/3/temperature" />
        <Field id="client" label="Client id (optional)" value={client} onInput={setClient} mono />
        <Field id="username" label="As user (optional)" value={username} onInput={setUsername} />
        <Field id="payload" label="Payload (optional)" value={payload} onInput={setPayload} mono verbatim />
        <button type="submit" class="button button-full">Explain</button>
      </form>
      <Problem error={refusal} />
      {asked.topic && !tenant.name && <TenantHint query={route.query} />}
      {asked.topic && !refusal && <Result query={{ ...route.query, ...whole(asked) }} />}
    </>
  );
}
