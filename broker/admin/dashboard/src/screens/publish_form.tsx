// Publishes a message. One with an id leads to the screen Pending, which follows it.
import { useState } from "preact/hooks";
import { ask, isUnconfirmed } from "../lib/api";
import { moment, plural } from "../lib/format";
import { countReceivers } from "../lib/receivers";
import { hashOf } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { FormDialog } from "../ui/form_dialog";
import { Check, Choice, Field, TextArea } from "../ui/parts";

const LEVELS = { "0": 0, "1": 1, "2": 2 } as const;
const QOS: [keyof typeof LEVELS, string][] = [["0", "0"], ["1", "1"], ["2", "2"]];
const EXPIRIES: [string, string][] = [["", "never"], ["60", "a minute"], ["3600", "an hour"], ["86400", "a day"], ["604800", "a week"]];

const randomId = () => [...crypto.getRandomValues(new Uint8Array(8))].map((byte) => byte.toString(16).padStart(2, "0")).join("");

// A date and time without a zone is the browser's. The node judges all other texts.
function withZone(due: string): string {
  const local = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d)?$/.test(due) ? new Date(due.replace(" ", "T")) : null;
  return local?.getDate() === Number(due.slice(8, 10)) ? local.toISOString() : due;
}

// The answer to a publish does not say who misses a QoS 0 message. Empty: nobody does.
async function describeMissed(topic: string): Promise<string> {
  const answer = await ask("GET explain", { parameters: { topic, qos: 0 } }).catch(() => null);
  const missed = countReceivers(answer?.receivers ?? []).drop;
  const complete = answer && !answer.truncated && answer.silent_nodes.length === 0;
  if (missed === 0) return complete ? "" : "Offline clients may not get it.";
  const who = `${complete ? "" : "At least "}${plural(missed, "subscriber does", "subscribers do")}`;
  return `${who} not get it. Use QoS 1 to reach offline clients.`;
}

interface Props {
  to: string;
  close: () => void;
  command?: boolean; // it gets an id, unless the operator removes that
  retained?: boolean; // Retain is checked at first
}

export function PublishForm({ to, close, command, retained = false }: Props) {
  const tenant = useTenant();
  const [topic, setTopic] = useState(to);
  const [payload, setPayload] = useState("");
  const [qos, setQos] = useState<keyof typeof LEVELS>("1");
  const [retain, setRetain] = useState(retained);
  const [expiry, setExpiry] = useState("");
  const [due, setDue] = useState("");
  const [id, setId] = useState(command ? randomId : "");
  const [unconfirmed, setUnconfirmed] = useState(false);
  const submit = async () => {
    const refusal = tenant.topicError(topic);
    if (refusal) throw refusal;
    const optional = { id: id || undefined, expiry_seconds: Number(expiry) || undefined, due: withZone(due) || undefined };
    const body = { topic: tenant.wholeTopic(topic), payload, qos: LEVELS[qos], retain, ...optional };
    const missed = qos === "0" && !due ? await describeMissed(body.topic) : "";
    const followed = id !== "" && (qos !== "0" || due !== "");
    const answer = await ask("POST publish", { body }).catch((error: unknown) => {
      if (!isUnconfirmed(error)) throw error;
      setUnconfirmed(true);
      const look = id ? `Look for the id ${id} under Pending. ` : "";
      throw new Error(`The message may have been sent, but the node has not confirmed it. ${look}A second one may arrive as a duplicate.`);
    });
    if (followed) location.assign(hashOf("pending", null, { id, topic: body.topic }));
    if (answer.due_at) return `Scheduled for ${topic}, due ${moment(answer.due_at)}.`;
    if (retain && payload === "") return `The retained message of ${topic} is deleted, because the payload is empty.`;
    if (missed) return `Sent to ${topic} with QoS 0. ${missed}`;
    return `Published to ${topic}${answer.no_subscriber ? "; no client's subscription matches" : ""}.`;
  };
  const [title, action] = command ? ["Send a command", "Send"] : ["Publish a message", "Publish"];
  return (
    <FormDialog title={title} action={unconfirmed ? `${action} again` : action} submit={submit} close={close}>
      <Field id="pub-topic" label="Topic" value={topic} onInput={setTopic} mono required />
      <TextArea id="pub-payload" label="Payload" value={payload} onInput={setPayload} />
      <div class="row">
        <Choice id="pub-qos" label="QoS" value={qos} onInput={setQos} options={QOS} />
        <Choice id="pub-expiry" label="Expires after" value={expiry} onInput={setExpiry} options={EXPIRIES} />
      </div>
      <Field id="pub-due" label="Due (optional)" placeholder="5m, or 2027-03-01 02:00 in your time zone" value={due} onInput={setDue} />
      <Field id="pub-id" label="Id, to follow it under Pending (optional)" value={id} onInput={setId} mono />
      <Check label="Retain" checked={retain} onInput={setRetain} />
      {retain && payload === "" && <p class="small">An empty payload deletes the topic's retained message.</p>}
    </FormDialog>
  );
}
