// Tries one message on a connector. The target keeps nothing of it.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { Connector, Trial } from "../lib/api_types";
import { errorSentence } from "../lib/connectors";
import { plural } from "../lib/format";
import { sentences } from "../lib/sentences";
import { FormButton, FormDialog } from "../ui/form_dialog";
import { Field, TextArea } from "../ui/parts";

const TRY = "POST connectors/{name}/try";
const FAILURES: Partial<Record<Trial["result"], string>> = {
  dead: "It would be a dead letter: ", retrying: "The connector would try again later: ", failing: "The connector would fail: ",
};

function Outcome({ trial: { result, error, rows, body } }: { trial: Trial }) {
  if (result !== "sent") return <div class="notice notice-bad" role="alert">{errorSentence(error ?? "", FAILURES[result])}</div>;
  if (body === null) {
    return <div class="notice notice-good" role="status">The statement wrote {plural(rows ?? 0, "row")}, and was rolled back.</div>;
  }
  if (body === "") return <p role="status">The connector would send nothing.</p>;
  return (
    <>
      <p role="status">The connector would send this. The target was not asked whether it takes it.</p>
      <pre class="panel rules">{body}</pre>
    </>
  );
}

function TrialForm({ connector: { name, topics }, close }: { connector: Connector; close: () => void }) {
  const [topic, setTopic] = useState(topics?.[0]?.replace(/[+#]/g, "sensor-1") ?? "");
  const [payload, setPayload] = useState('{"temperature": 21.5}');
  const [client, setClient] = useState("sensor-1");
  const [user, setUser] = useState("");
  const [last, setLast] = useState<{ about: string; trial: Trial }>();
  const body = { topic, payload, client_id: client, user_name: user };
  const about = JSON.stringify(body);
  const trial = last?.about === about ? last.trial : undefined;
  const submit = async () => {
    setLast(undefined);
    setLast({ about, trial: await ask(TRY, { parameters: { name }, body }) });
    return null;
  };
  return (
    <FormDialog title={`Try a message on ${name}`} action="Try" submit={submit} close={close}>
      <Field id="trial-topic" label="Topic" value={topic} onInput={setTopic} mono required />
      <TextArea id="trial-payload" label="Payload" value={payload} onInput={setPayload} rows={2} />
      <div class="fields">
        <Field id="trial-client" label="Client id" value={client} onInput={setClient} placeholder="none" mono />
        <Field id="trial-user" label="User name" value={user} onInput={setUser} placeholder="none" mono />
      </div>
      {trial && <Outcome trial={trial} />}
      {trial?.warnings.map((warning) => <div key={warning} class="notice notice-warn" role="status">{sentences(warning)}</div>)}
    </FormDialog>
  );
}

export function TryConnector({ connector }: { connector: Connector }) {
  return <FormButton needs={TRY} label="Try a message" form={(close) => <TrialForm connector={connector} close={close} />} />;
}
