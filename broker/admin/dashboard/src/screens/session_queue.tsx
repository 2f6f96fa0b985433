// The messages that wait for a client or a connector, withdrawing one, and deleting them all with their session.
import { ask } from "../lib/api";
import type { QueuedMessage, Withdrawn } from "../lib/api_types";
import { bytes, moment, plural } from "../lib/format";
import { publishIdOf } from "../lib/pending";
import type { ApiRequest } from "../lib/requests";
import { hashOf } from "../lib/route";
import type { MessageSource } from "../lib/stored_messages";
import { ConfirmButton } from "../ui/confirm";
import { MessageRows, StoredMessages } from "../ui/stored_messages";

interface QueueProps {
  name: string; // of the client or the connector
  connected: boolean;
  read: MessageSource<QueuedMessage>["read"];
  needs: ApiRequest; // to withdraw
  withdraw: (id: string, force?: true) => Promise<Withdrawn>;
}

function Withdraw({ name, connected, needs, withdraw, message, done }: QueueProps & { message: QueuedMessage; done: () => void }) {
  const id = message.id;
  const sent = Boolean(message.packet_id);
  if (!id || (sent && connected)) return null;
  const effect = sent ? `It was sent already, so ${name} may have it. It is not sent again.` : "It is not delivered.";
  return (
    <ConfirmButton
      small needs={needs} label="Withdraw" question={`Withdraw this message on ${message.topic}?`}
      text={`${effect} This cannot be undone.`} done={done}
      act={async () => {
        await withdraw(id, sent || undefined);
        return "The message is withdrawn.";
      }}
    />
  );
}

function Follow({ message }: { message: QueuedMessage }) {
  const id = publishIdOf(message);
  return id ? <a class="button button-small" href={hashOf("pending", null, { id, filter: message.topic ?? "" })}>Follow</a> : null;
}

const notesOf = (message: QueuedMessage) => [
  publishIdOf(message) && `id ${publishIdOf(message)}`,
  Boolean(message.packet_id) && "sent", `QoS ${message.qos}${message.retain ? ", retained" : ""}`, bytes(message.payload_bytes),
  moment(message.received_at), message.due_at && `due ${moment(message.due_at)}`,
];

function Queue(queue: QueueProps) {
  const source: MessageSource<QueuedMessage> = {
    key: `queue ${queue.name}`, read: queue.read, idOf: (message) => message.id, timeOf: (message) => message.received_at,
  };
  return (
    <StoredMessages label="Waiting messages" source={source} empty="Nothing waits." note="They stay in the queue.">
      {(messages, refresh) => (
        <MessageRows
          source={source} messages={messages} notes={notesOf}
          actions={(message) => <><Follow message={message} /><Withdraw {...queue} message={message} done={refresh} /></>}
        />
      )}
    </StoredMessages>
  );
}

export function ClientQueue({ id: client_id, connected }: { id: string; connected: boolean }) {
  const needs = "DELETE clients/{client_id}/queue";
  return (
    <Queue
      name={client_id} connected={connected} needs={needs}
      read={(query, signal) => ask("GET clients/{client_id}/queue", { parameters: { ...query, client_id }, signal })}
      withdraw={(id, force) => ask(needs, { parameters: { client_id, id, force } })}
    />
  );
}

export function ConnectorQueue({ name, connected }: { name: string; connected: boolean }) {
  const needs = "DELETE connectors/{name}/queue";
  return (
    <Queue
      name={name} connected={connected} needs={needs}
      read={(query, signal) => ask("GET connectors/{name}/queue", { parameters: { ...query, name }, signal })}
      withdraw={(id, force) => ask(needs, { parameters: { name, id, force } })}
    />
  );
}

export function DeleteSession({ id, messages, small, done }: { id: string; messages: number; small?: boolean; done?: () => void }) {
  const needs = "DELETE clients/{client_id}/session";
  return (
    <ConfirmButton
      needs={needs} label="Delete session" question={`Delete the session of ${id}?`} small={small} done={done}
      text={`Its subscriptions and ${plural(messages, "queued message")} are lost. This cannot be undone.`}
      act={async () => {
        await ask(needs, { parameters: { client_id: id } });
        return `The session of ${id} is deleted.`;
      }}
    />
  );
}
