// Forms that save a definition: a rule or a check from Try SQL, a work queue, and a stream.
import { useState } from "preact/hooks";
import type { Definition } from "../lib/api_types";
import { listOf, saveDefinition, type Fields, type Override, type Revised } from "../lib/definitions";
import { useTenant } from "../lib/tenant_scope";
import { doubtResults, type TrialMessage } from "../lib/trials";
import { FilterList } from "../ui/filter_list";
import { Check, Choice, Field, TextArea } from "../ui/parts";
import { DefinitionDialog } from "./definition_dialog";

const listOr = (stored: unknown, first: string) => (listOf(stored).length > 0 ? listOf(stored) : [first]);

interface SqlProps {
  isRule: boolean;
  sql?: string; // as it was tried; without it, the form has a field for it
  message?: TrialMessage; // that it was tried on
  publishTo?: string[]; // as it was tried
  topic?: string;
  stored?: Revised;
  close: () => void;
  saved: (definition: Revised) => void;
}

export function SqlForm({ isRule, sql: tried, message, publishTo: triedResults, topic = "", stored, close, saved }: SqlProps) {
  const old = stored?.fields ?? {};
  const [name, setName] = useState(stored?.name ?? "");
  const [sql, setSql] = useState(tried ?? String(old.select ?? old.require ?? ""));
  const [filters, setFilters] = useState(listOr(isRule ? old.from : old.topics, topic));
  const [results, setResults] = useState(listOr(triedResults ?? old.publish_to, ""));
  const [action, setAction] = useState(String(old.action ?? (stored ? "refuse" : "count")));
  const publishes = isRule && (!stored || old.type === "republish");
  const replaced = name === stored?.name ? stored : undefined; // another name saves a copy
  const [from, publishTo] = [filters.filter(Boolean), results.filter(Boolean)];
  const warning = { about: [sql, results], action: "Save anyway", find: () => doubtResults(sql, publishTo, message) };
  const submit = async (override: Override) => {
    const made = publishes ? { type: "republish", publish_to: publishTo } : {};
    const fields = isRule ? { ...made, from, select: sql } : { topics: from, require: sql, action };
    const done = await saveDefinition(isRule ? "connectors" : "checks", name, { ...old, ...fields, name }, replaced, override);
    saved(done.saved);
    return done.text;
  };
  const title = `${tried === undefined ? "Edit" : "Save"} ${stored?.name ?? (isRule ? "as a rule" : "as a check")}`;
  return (
    <DefinitionDialog
      title={title} verb="Save" owner={replaced?.owner} warning={publishes ? warning : undefined} submit={submit} close={close}
    >
      {tried !== undefined && <Field id="name" label="Name" value={name} onInput={setName} mono required />}
      <FilterList id="filter" label="Messages on" filters={filters} onInput={setFilters} />
      {!stored && !/[+#]/.test(filters.join()) && filters.length === 1 && (
        <p class="quiet small">This is one topic. Write + for a level that differs between devices.</p>
      )}
      {tried === undefined && <TextArea id="saved-sql" label={isRule ? "Statement" : "Condition"} value={sql} onInput={setSql} rows={6} />}
      {publishes && <FilterList id="results" label="May publish to" filters={results} onInput={setResults} />}
      {!isRule && (
        <Choice
          id="action" label="A message that fails is" value={action} onInput={setAction}
          options={[["count", "counted and delivered"], ["refuse", "refused"]]}
        />
      )}
      <p class="quiet">It acts on all nodes at once. No client is disconnected.</p>
    </DefinitionDialog>
  );
}

const QUEUE_FIELDS: [field: string, label: string, placeholder: string][] = [
  ["max_deliveries", "Deliveries until a job is a dead letter", "20"],
  ["ack_deadline", "Ack deadline", "none; for example 5m"],
  ["window", "Unacknowledged jobs of one worker", "its Receive Maximum"],
  ["max_messages", "Max messages", "the node's limit"],
  ["max_bytes", "Max bytes", "the node's limit; for example 1GiB"],
];

interface FormProps {
  stored?: Definition;
  close: () => void;
  saved: () => void;
}

// limits: they are shown from the start.
export function QueueForm({ stored, limits, close, saved }: FormProps & { limits?: boolean }) {
  const tenant = useTenant();
  const [fields, setFields] = useState<Fields>({
    ...stored?.fields,
    name: tenant.ownGroup(stored?.name ?? ""), from: tenant.ownTopic(listOf(stored?.fields?.from)[0]),
  });
  const text = (field: string) => String(fields[field] ?? "");
  const bound = (field: string) => ({
    id: field, value: text(field), onInput: (value: string) => setFields((old) => ({ ...old, [field]: value })),
  });
  const submit = async (override: Override) => {
    const refusal = tenant.topicError(text("from"));
    if (refusal) throw refusal;
    const name = stored?.name ?? tenant.wholeGroup(text("name"));
    const done = await saveDefinition("queues", name, { ...fields, name, from: tenant.wholeTopic(text("from")) }, stored, override);
    saved();
    return done.text;
  };
  return (
    <DefinitionDialog title={stored ? `Edit ${text("name")}` : "New queue"} verb="Save" owner={stored?.owner} submit={submit} close={close}>
      {!stored && <Field label="Name" {...bound("name")} mono required />}
      {!stored && tenant.name && <p class="small">No other tenant can have a queue of the same name.</p>}
      <Field label="Jobs are the messages on" placeholder="jobs/#" {...bound("from")} mono required />
      <Check
        label="Keep QoS 0 jobs" checked={text("queue_qos0") !== "false" || text("upgrade_qos0") === "true"}
        onInput={(on) => setFields((old) => ({ ...old, queue_qos0: on ? "" : false, upgrade_qos0: "" }))}
      />
      <Choice
        label="Keep jobs in order" {...bound("order")}
        options={[["", "the node's default"], ["topic", "for each topic"], ["client", "for each publisher"], ["none", "no"]]}
      />
      <details class="more" open={limits}>
        <summary>Retries and limits</summary>
        {QUEUE_FIELDS.map(([field, label, empty]) => <Field key={field} label={label} placeholder={empty} {...bound(field)} />)}
        <Choice
          label="When it is full" {...bound("when_full")}
          options={[["", "the node's default"], ["refuse", "refuse the publisher"], ["drop", "drop a job"]]}
        />
      </details>
      <p class="quiet">Workers subscribe to <span class="mono break">$share/{text("name") || "NAME"}/{text("from") || "FROM"}</span>.</p>
    </DefinitionDialog>
  );
}

export function StreamForm({ stored, close, saved }: FormProps) {
  const old = stored?.fields ?? {};
  const [name, setName] = useState(stored?.name ?? "");
  const [filters, setFilters] = useState(listOr(old.from, ""));
  const [tenant, setTenant] = useState(String(old.tenant ?? ""));
  const [maxBytes, setMaxBytes] = useState(String(old.max_bytes ?? ""));
  const [maxAge, setMaxAge] = useState(String(old.max_age ?? ""));
  const submit = async (override: Override) => {
    const fields = { ...old, name, from: filters.filter(Boolean), max_bytes: maxBytes, max_age: maxAge, tenant };
    const done = await saveDefinition("streams", name, fields, stored, override);
    saved();
    return done.text;
  };
  return (
    <DefinitionDialog title={stored ? `Edit ${name}` : "New stream"} verb="Save" owner={stored?.owner} submit={submit} close={close}>
      {!stored && <Field id="name" label="Name" value={name} onInput={setName} mono required />}
      <FilterList id="filter" label="Messages on" filters={filters} onInput={setFilters} />
      <Field id="max_bytes" label="Max bytes" value={maxBytes} onInput={setMaxBytes} placeholder="for example 1GiB" required />
      <Field id="max_age" label="Max age" value={maxAge} onInput={setMaxAge} placeholder="none; for example 48h" />
      <Field id="tenant" label="Counts towards the quota of the tenant" value={tenant} onInput={setTenant} placeholder="none" mono />
      <p class="quiet">The oldest messages go when either bound is reached.</p>
    </DefinitionDialog>
  );
}
