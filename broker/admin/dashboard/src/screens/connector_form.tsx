// The form of a connector to another system. The address and the secrets are its target's, so they never pass through the page.
import { Fragment } from "preact";
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { Definition, DefinitionTarget } from "../lib/api_types";
import { listOf, saveDefinition, type Fields, type Override } from "../lib/definitions";
import { usePoll } from "../lib/poll";
import { FilterList } from "../ui/filter_list";
import { Choice, Field, Loading, Problem, TextArea } from "../ui/parts";
import { DefinitionDialog } from "./definition_dialog";

// absent: what the node takes if the connector lacks the field.
type Setting = { field: string; label: string; absent?: string; hint?: string } & (
  | { input: "line"; placeholder: string; required?: true }
  | { input: "text"; placeholder: string }
  | { input: "list"; add?: string }
  | { input: "choice"; options: [string, string][] }
);

const FROM: Setting = { field: "from", label: "Messages on", input: "list" };
const PAYLOAD: Setting = { field: "payload", label: "Payload", input: "text", placeholder: "${payload}" };

// By type: what the form shows. It keeps all other fields of a stored connector.
const SETTINGS: Record<string, Setting[]> = {
  postgres: [
    FROM,
    {
      field: "sql", label: "Statement", input: "text",
      placeholder: "INSERT INTO readings\nSELECT id, time, level[2], (payload->>'temperature')::float8 FROM messages",
    },
    { field: "table", label: "Or a table for whole messages", input: "line", placeholder: "none" },
  ],
  http: [
    FROM,
    {
      field: "format", label: "Format", absent: "json", input: "choice",
      options: [["json", "a JSON array of messages"], ["raw", "one payload in each request"], ["lines", "lines, as for InfluxDB"]],
    },
    { ...PAYLOAD, hint: "For InfluxDB: readings,device=${topic[2]|tag} celsius=${payload.temperature|number} ${time_ns}" },
  ],
  kafka: [
    FROM,
    { field: "topic", label: "Kafka topic", input: "line", placeholder: "for example telemetry", required: true },
    { field: "key", label: "Key", absent: "${topic}", input: "line", placeholder: "none; records can then arrive out of order" },
  ],
  kafka_consumer: [
    { field: "from", label: "Kafka topic", input: "list", add: "Add a Kafka topic" },
    { field: "group", label: "Consumer group", input: "line", placeholder: "one for each cluster", required: true },
    { field: "topic", label: "Publish to", input: "line", placeholder: "for example fleet/${key}/commands", required: true },
  ],
  mqtt: [
    { field: "client_id", label: "Client id", input: "line", placeholder: "unique on the remote broker", required: true },
    {
      field: "topics", label: "Pattern", input: "list", add: "Add a pattern",
      hint: 'FILTER [out|in|both [QOS [LOCAL-PREFIX REMOTE-PREFIX]]], for example fleet/# out 1 "" plant7/',
    },
  ],
};

const DIRECTIONS: [string, string][] = [["kafka", "to Kafka"], ["kafka_consumer", "from Kafka"]];

// A target of either type of Kafka serves both.
const systemOf = (type: unknown) => (type === "kafka_consumer" ? "kafka" : String(type));

function SettingInput({ setting, value, onInput }: { setting: Setting; value: unknown; onInput: (value: unknown) => void }) {
  const common = { id: `connector-${setting.field}`, label: setting.label, onInput };
  const text = String(value ?? setting.absent ?? "");
  switch (setting.input) {
    case "line":
      return <Field {...common} value={text} placeholder={setting.placeholder} required={setting.required} mono />;
    case "text":
      return <TextArea {...common} value={text} placeholder={setting.placeholder} rows={3} />;
    case "list":
      return <FilterList {...common} filters={listOf(value ?? "")} add={setting.add} />;
    case "choice":
      return <Choice {...common} value={text} options={setting.options} />;
  }
}

// A stored connector keeps its type, and may name a target that no longer exists.
function targetsFor(stored: Definition | undefined, all: DefinitionTarget[]): DefinitionTarget[] {
  if (!stored?.fields) return all;
  const own = { name: String(stored.fields.target), type: String(stored.fields.type) };
  const fitting = all.filter((each) => systemOf(each.type) === systemOf(own.type));
  return fitting.some((each) => each.name === own.name) ? fitting : [own, ...fitting];
}

interface Props {
  stored?: Definition;
  close: () => void;
  saved: (name: string) => void;
}

export function ConnectorForm({ stored, close, saved }: Props) {
  const old: Fields = stored?.fields ?? {};
  const { data, error } = usePoll("targets", (signal) => ask("GET definitions", { signal }), 0);
  const [name, setName] = useState(stored?.name ?? "");
  const [chosen, setChosen] = useState(old.target);
  const [direction, setDirection] = useState(String(old.type ?? "kafka"));
  const [edits, setEdits] = useState<Record<string, Fields>>({}); // by type, since a field means something else in each
  const targets = targetsFor(stored, data?.targets ?? []);
  const target = targets.find((each) => each.name === chosen) ?? targets[0];
  const isKafka = systemOf(target?.type) === "kafka";
  const type = isKafka ? direction : target?.type ?? "";
  const fields = { ...old, ...edits[type] };
  const submit = async (override: Override) => {
    const filled = Object.entries(fields).map(([field, value]) => [field, Array.isArray(value) ? value.filter(Boolean) : value]);
    const whole = { ...Object.fromEntries(filled), name, type, target: target?.name };
    const done = await saveDefinition("connectors", name, whole, stored, override);
    saved(name);
    return done.text;
  };
  const inputOf = (setting: Setting) => (
    <Fragment key={`${type} ${setting.field}`}>
      <SettingInput
        setting={setting} value={fields[setting.field]}
        onInput={(value) => setEdits((all) => ({ ...all, [type]: { ...all[type], [setting.field]: value } }))}
      />
      {setting.hint && <p class="small break">{setting.hint}</p>}
    </Fragment>
  );
  return (
    <DefinitionDialog
      title={stored ? `Edit ${name}` : "New connector"} verb="Save" owner={stored?.owner} waiting={!target} submit={submit} close={close}
    >
      <Problem error={error} />
      {!target && !data && !error && <Loading />}
      {!target && data && (
        <p class="notice">
          There is no target yet. List the database, web server, Kafka or broker under <code>targets</code> in the nodes' configuration.
          Its address and password stay there.
        </p>
      )}
      {target && (
        <>
          {!stored && <Field id="name" label="Name" value={name} onInput={setName} mono required />}
          <Choice
            id="target" label="Target" value={target.name} onInput={setChosen}
            options={targets.map((each) => [each.name, `${each.name} (${systemOf(each.type)})`])}
          />
          {isKafka && !stored && <Choice id="direction" label="Direction" value={direction} onInput={setDirection} options={DIRECTIONS} />}
          {SETTINGS[type]?.map(inputOf)}
          <p class="quiet">The target's address and password are in the nodes' configuration. Edit other settings under Definitions.</p>
        </>
      )}
    </DefinitionDialog>
  );
}
