// Publishes a message. With an id, the screen Pending can follow it.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import { useTenant } from "../lib/tenant_scope";
import { FormDialog } from "../ui/form_dialog";
import { Check, Choice, Field, TextArea } from "../ui/parts";

const LEVELS = { "0": 0, "1": 1, "2": 2 } as const;
const QOS: [keyof typeof LEVELS, string][] = [["0", "0"], ["1", "1"], ["2", "2"]];
const EXPIRIES: [string, string][] = [["", "never"], ["60", "a minute"], ["3600", "an hour"], ["86400", "a day"], ["604800", "a week"]];

const randomId = () => [...crypto.getRandomValues(new Uint8Array(8))].map((byte) => byte.toString(16).padStart(2, "0")).join("");

interface Props {
  to: string;
  close: () => void;
  command?: boolean; // it gets an id, unless the operator removes that
  sent?: (id: string) => void;
}

export function PublishForm({ to, close, command, sent }: Props) {
  const tenant = useTenant();
  const [topic, setTopic] = useState(to);
  const [payload, setPayload] = useState("");
  const [qos, setQos] = useState<keyof typeof LEVELS>("1");
  const [retain, setRetain] = useState(false);
  const [expiry, setExpiry] = useState("");
  const [id, setId] = useState(command ? randomId : "");
  const submit = async () => {
    const refusal = tenant.topicError(topic);
    if (refusal) throw refusal;
    const optional = { id: id || undefined, expiry_seconds: Number(expiry) || undefined };
    const answer = await ask("POST publish", { body: { topic: tenant.wholeTopic(topic), payload, qos: LEVELS[qos], retain, ...optional } });
    sent?.(id);
    return `Published to ${topic}${answer.no_subscriber ? "; no subscription matches" : ""}.`;
  };
  const [title, action] = command ? ["Send a command", "Send"] : ["Publish a message", "Publish"];
  return (
    <FormDialog title={title} action={action} submit={submit} close={close}>
      <Field id="pub-topic" label="Topic" value={topic} onInput={setTopic} mono required />
      <TextArea id="pub-payload" label="Payload" value={payload} onInput={setPayload} />
      <div class="row">
        <Choice id="pub-qos" label="QoS" value={qos} onInput={setQos} options={QOS} />
        <Choice id="pub-expiry" label="Expires after" value={expiry} onInput={setExpiry} options={EXPIRIES} />
      </div>
      <Field id="pub-id" label="Id, to follow it under Pending (optional)" value={id} onInput={setId} mono />
      <Check label="Retain" checked={retain} onInput={setRetain} />
    </FormDialog>
  );
}
