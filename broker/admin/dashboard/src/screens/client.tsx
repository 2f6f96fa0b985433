// One client: what is wrong with it, its traffic, what it subscribes to, what waits for it, and how to end it.
import type { ComponentChildren } from "preact";
import { ask } from "../lib/api";
import type { ClientDetail, LastSeen, Problem as ClientProblem, Subscription } from "../lib/api_types";
import { isByBan, useBans, withoutLifted } from "../lib/bans";
import { useAllowed, useIsCustomer } from "../lib/caller";
import { readClient, type Reading } from "../lib/clients";
import { commandTopic } from "../lib/device_topics";
import { ago, bytes, count, duration, expiry, moment, plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { endReason } from "../lib/reasons";
import { hashOf } from "../lib/route";
import { tenantOfId, TenantScope, useTenant } from "../lib/tenant_scope";
import { ConfirmButton } from "../ui/confirm";
import { FormButton } from "../ui/form_dialog";
import { OwnGroup, OwnTopic, OwnUser } from "../ui/own_names";
import { Empty, Facts, Loading, Pill, Problem, Scroll, Silent, Title } from "../ui/parts";
import { Below } from "../ui/table";
import { BanOrLift } from "./bans";
import { History } from "./client_history";
import { Traffic } from "./client_traffic";
import { LastValues } from "./client_values";
import { RecentCommands } from "./command_outcomes";
import { EventTable } from "./events";
import { ProblemSentences } from "./problems";
import { PublishForm } from "./publish_form";
import { ClientQueue, DeleteSession } from "./session_queue";

const EVENTS = 20;

type Fact = [string, ComponentChildren];

// Returns the rows about nodes and listeners, or none for a tenant's token.
function useOfCluster(): (...rows: Fact[]) => Fact[] {
  const customer = useIsCustomer();
  return (...rows) => (customer ? [] : rows);
}

function LastSeenPanel({ seen }: { seen: LastSeen }) {
  const ofCluster = useOfCluster();
  // Of a connection that ended with its node only the beginning, and the time when its end was noticed, are known.
  const exact = <>{moment(seen.at)}<Below>{ago(seen.at)}</Below></>;
  return (
    <section class="panel" aria-label="Last seen">
      <Facts
        rows={[
          ["Last seen", seen.reason === "node_lost" ? `before ${moment(seen.disconnected_at)}` : exact],
          ["Why it left", <>{endReason(seen.reason)}<Below>{seen.detail !== seen.reason && seen.detail}</Below></>],
          ["Last address", <span key="address" class="mono">{seen.address ?? "–"}</span>],
          ...ofCluster(["Last node", seen.node ?? "–"], ["Last listener", seen.listener ?? "–"]),
          ["Last user", <OwnUser key="user" name={seen.username ?? "–"} />],
          ["Had connected", moment(seen.connected_at)],
          ["Offline since", moment(seen.disconnected_at)],
        ]}
      />
    </section>
  );
}

function FactsOf({ client }: { client: ClientDetail }) {
  const ofCluster = useOfCluster();
  const connection: Fact[] = [
    ...ofCluster(["Connected to", client.node ?? "–"]),
    ["Since", moment(client.connected_at)],
    ["Address", <span key="address" class="mono">{client.address ?? "–"}</span>],
    ...ofCluster(["Listener", client.listener ?? "–"]),
    ["Keep alive", client.keep_alive_seconds ? duration(client.keep_alive_seconds) : "none"],
  ];
  return (
    <Facts
      rows={[
        ["State", <Pill key="state">{client.connected ? "connected" : "offline"}</Pill>],
        ...(client.connected ? connection : []),
        ["User", <OwnUser key="user" name={client.username ?? "–"} />],
        ["MQTT", client.protocol_version ?? "–"],
        ["Session", client.durable ? "durable" : "transient"],
        ...ofCluster([client.durable ? "Session kept by" : "Client id owned by", client.owner ?? "–"]),
        ["Session ends", expiry(client.session_expiry_seconds)],
        ["Queued", `${count(client.queued_messages)} (${bytes(client.queued_bytes)})`],
        ["Queues QoS 0", client.queue_qos0 ? "yes" : "no"],
        ["In flight", count(client.inflight)],
        ["Dropped at a queue limit", count(client.dropped_messages)],
      ]}
    />
  );
}

function optionsOf(row: Subscription): string {
  const found: string[] = [];
  if (row.no_local) found.push("no local");
  if (row.retain_as_published) found.push("retain as published");
  if (row.retain_handling) found.push(`retain handling ${row.retain_handling}`);
  if (row.identifier) found.push(`identifier ${row.identifier}`);
  return found.join(", ") || "–";
}

function FilterLink({ filter }: { filter: string }) {
  const href = hashOf(useIsCustomer() ? "retained" : "live", null, { filter: filter.replace(/^\$share\/[^/]+\//, "") });
  return <a href={href}><OwnTopic name={filter} /></a>;
}

function Subscriptions({ rows }: { rows: Subscription[] }) {
  if (rows.length === 0) return <Empty>It subscribes to nothing.</Empty>;
  return (
    <Scroll label="Subscriptions">
      <table>
        <thead>
          <tr>
            <th scope="col">Filter</th><th scope="col" class="number">QoS</th><th scope="col">Shared group</th>
            <th scope="col" class="wide">Options</th>
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={`${row.share ?? ""} ${row.filter}`}>
              <th scope="row" class="mono"><FilterLink filter={row.filter} /></th>
              <td class="number">{row.qos}</td>
              <td><OwnGroup name={row.share || "–"} /></td>
              <td class="wide">{optionsOf(row)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

function Actions({ client, changed }: { client: ClientDetail; changed: () => void }) {
  const id = client.client_id;
  const parameters = { client_id: id };
  return (
    <>
      {client.connected && (
        <ConfirmButton
          needs="DELETE clients/{client_id}/connection" label="Disconnect" question={`Disconnect ${id}?`}
          text="The connection ends with an administrative action (0x98). A durable session stays, and most clients connect again."
          act={async () => {
            await ask("DELETE clients/{client_id}/connection", { parameters });
            return `${id} is disconnected.`;
          }}
          done={changed}
        />
      )}
      <DeleteSession id={id} messages={client.queued_messages} done={() => location.assign(hashOf("clients"))} />
    </>
  );
}

function RecentEvents({ id }: { id: string }) {
  const { data, error } = usePoll(`events of ${id}`, (signal) =>
    ask("GET events", { parameters: { client_id: id, limit: EVENTS }, signal }), 2_000);
  if (!data) return error ? <Problem error={error} /> : <Loading />;
  if (data.events.length === 0) return <Empty>None of the latest events is about this client.</Empty>;
  return <EventTable events={[...data.events].reverse()} ofOneClient />;
}

// Only a built-in user has a page.
function UserLink({ name }: { name: string }) {
  const { data } = usePoll(`user ${name}`, (signal) =>
    ask("GET users", { parameters: { prefix: name, limit: 1 }, signal }), 0);
  return data?.users[0]?.name === name ? <a class="break" href={hashOf("users", name)}>User <OwnUser name={name} /></a> : null;
}

// To the rule, connector or queue that has the latest dead letter. The list is filtered to what the client has published, unless the
// client is the worker at which the job has failed.
function DeadLettersLink({ id, problem: { kind, rule } }: { id: string; problem: ClientProblem }) {
  const [, source, name] = /^(rule|connector|queue) (.+)$/.exec(rule ?? "") ?? [];
  if (!name || (kind !== "dead_letter" && kind !== "job_failed")) return null;
  const query = { tenant: "", dead_client: kind === "dead_letter" ? id : "" };
  const href = source === "queue" ? hashOf("queues", name, { ...query, jobs: "dead" }) : hashOf("connectors", name, query);
  return <a href={href}>Dead letters of {rule}</a>;
}

function Related({ id, username, problems = [] }: { id: string; username?: string | null; problems?: ClientProblem[] }) {
  const mayWatch = useAllowed("GET topics");
  const explain = hashOf("explain", null, { client: id, username: username ?? "", tenant: tenantOfId(id) });
  const mayExplain = useAllowed("GET explain");
  return (
    <p class="row links">
      {problems.map((problem) => <DeadLettersLink key={problem.kind} id={id} problem={problem} />)}
      {username && <UserLink name={username} />}
      {username && <a href={hashOf("clients", null, { username })}>Clients of this user</a>}
      {mayWatch && <a href={hashOf("live", null, { client: id })}>Watch what it publishes</a>}
      {mayExplain && <a href={explain}>May it publish or subscribe?</a>}
    </p>
  );
}

function Summary({ id, reading }: { id: string; reading: Reading }) {
  const { client, username, last_seen, problems: remembered = [], silent_nodes } = reading;
  const problems = withoutLifted(remembered, useBans(remembered.some(isByBan)).data, id, username ?? last_seen?.username);
  if (problems.length > 0) return <ProblemSentences id={id} username={username} problems={problems} />;
  if (silent_nodes?.length) return null;
  if (client?.connected && !client.messages_in && !client.messages_out) {
    return <p class="notice">This client is connected, but has not published or received a message on this connection.</p>;
  }
  if (client?.connected) return <p class="notice notice-good">This client is connected, and no problem is known.</p>;
  if (!client && !last_seen) return <Empty>The cluster has no session and no recent record of this client id.</Empty>;
  return (
    <p class="notice notice-warn">
      This client is offline{client ? `, with ${plural(client.queued_messages, "message")} queued` : " and has no session"}.
      {last_seen && ` ${endReason(last_seen.reason)}.`}
    </p>
  );
}

export function ClientScreen({ id }: { id: string }) {
  const { data, error, refresh } = usePoll(`client ${id}`, (signal) => readClient(id, signal));
  const client = data?.client;
  const username = data?.username ?? data?.last_seen?.username;
  const tenant = useTenant();
  const mayTrace = useAllowed("POST traces");
  const its = new TenantScope(tenantOfId(id));
  const names = [its.ownId(id), its.ownUser(username ?? "")];
  const filters = client?.subscription_list?.filter((each) => !each.share).map((each) => tenant.ownTopic(each.filter)) ?? [];
  const command = (close: () => void) => <PublishForm command to={commandTopic(filters, names)} close={close} />;
  const actions = (
    <div class="row">
      {client && <FormButton needs="POST publish" label="Send a command" form={command} />}
      {mayTrace && <a class="button" href={hashOf("trace", null, { client: id })}>Trace</a>}
      <BanOrLift clientId={id} username={username} />
      {client && <Actions client={client} changed={refresh} />}
    </div>
  );
  return (
    <>
      <a class="back" href={hashOf("clients")}>All clients</a>
      <Title aside={actions}><span class="mono break">{tenant.ownId(id)}</span></Title>
      <Problem error={error} />
      {!data && !error && <Loading />}
      {data && <Summary id={id} reading={data} />}
      <Silent nodes={data?.silent_nodes} />
      {data && <Related id={id} username={username} problems={data.problems} />}
      {data?.last_seen && <LastSeenPanel seen={data.last_seen} />}
      {client && (
        <>
          <div class="panel"><FactsOf client={client} /></div>
          {client.connected && <Traffic key={client.connected_at} client={client} />}
          <h2>Subscriptions</h2>
          <Subscriptions rows={client.subscription_list ?? []} />
          <h2>Queue</h2>
          <ClientQueue id={id} connected={client.connected} />
        </>
      )}
      {data && its.name === tenant.name && <LastValues id={id} names={names} prefix={tenant.topicPrefix} />}
      {data && its.name === tenant.name && <History names={names} prefix={tenant.topicPrefix} />}
      {data && <RecentCommands commands={data.commands} />}
      <h2>Events</h2>
      <RecentEvents id={id} />
    </>
  );
}
