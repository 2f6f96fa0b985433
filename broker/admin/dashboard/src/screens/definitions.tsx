// Connectors, checks, queues, receipts and stamps: where each comes from, and an editor that shows what it would change.
import { useState } from "preact/hooks";
import { ask, CHANGED_MEANWHILE } from "../lib/api";
import type { Definition, DefinitionChange, DefinitionChanges, Undeclared } from "../lib/api_types";
import { useAllowed } from "../lib/caller";
import { diffLines, outcomeText, PUT_DEFINITION } from "../lib/definitions";
import { count, plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import { sentences } from "../lib/sentences";
import { ConfirmButton } from "../ui/confirm";
import { FormButton, FormDialog } from "../ui/form_dialog";
import { Check, Empty, Loading, Pill, Problem, Silent, TextArea, Title, type Tone } from "../ui/parts";
import { Table, type Column } from "../ui/table";
import { ConnectorForm } from "./connector_form";
import { DeleteDefinition } from "./definition_dialog";
import { SqlForm } from "./definition_forms";

const CHANGE = "POST definition-changes";
const TONES: Record<Definition["state"], Tone> = { active: "good", paused: "plain", failing: "bad", shadowed: "warn", deleting: "warn" };
const MARKS = { " ": undefined, "-": "diff-removed", "+": "diff-added" };
const EXAMPLE = "stamps:\n  - {name: who, topics: [fleet/#]}";

// The stored definition with this name, if the token may change it. everyMs: as for usePoll().
export function useStored(kind: string, name: string | undefined, everyMs?: number) {
  const wanted = useAllowed(PUT_DEFINITION) && name !== undefined;
  const { data, error, refresh } = usePoll(`definition ${wanted} ${kind} ${name}`, async (signal) =>
    (wanted ? (await ask("GET definitions", { signal })).definitions : []), everyMs);
  return { stored: data?.find((each) => each.kind === kind && each.name === name && each.fields), loaded: data !== null, error, refresh };
}

function Diff({ change }: { change: DefinitionChange }) {
  return (
    <pre class="rules panel" tabIndex={0} aria-label={`${change.action} ${change.kind}/${change.name}`}>
      <strong>{change.action} {change.kind}/{change.name}</strong>
      {diffLines(change.before, change.after).map(([mark, line], index) => <div key={index} class={MARKS[mark]}>{mark}{line}</div>)}
    </pre>
  );
}

// It applies only a text whose changes it has shown.
function Editor({ stored, close, saved }: { stored?: Definition; close: () => void; saved: () => void }) {
  const [text, setText] = useState(stored ? `${stored.kind}:\n${stored.yaml}` : "");
  const [force, setForce] = useState(false);
  const [shown, setShown] = useState<DefinitionChanges & { text: string; force: boolean }>();
  const current = shown?.text === text && shown.force === force ? shown : undefined;
  const body = { document: text, source: "line" };
  const submit = async () => {
    const planned = await ask(CHANGE, { parameters: { dry_run: true, force }, body });
    // The dry run shows whether the entry is still the one that was opened, and its revision keeps it so.
    const own = planned.changes.find(({ kind, name }) => kind === stored?.kind && name === stored.name);
    if (own && own.before !== stored?.yaml) throw new Error(CHANGED_MEANWHILE);
    setShown({ ...planned, text, force });
    if (!current?.changes.length || JSON.stringify(planned.changes) !== JSON.stringify(current.changes)) return null;
    const outcome = await ask(CHANGE, { parameters: { force }, body, revision: planned.base_revision });
    saved();
    return outcomeText(`Applied ${plural(outcome.changes.length, "change")}.`, outcome);
  };
  const action = current?.changes.length ? "Apply" : "Show changes";
  return (
    <FormDialog title={stored ? `Edit ${stored.name}` : "Add definitions"} action={action} submit={submit} close={close}>
      <TextArea id="document" label="YAML" value={text} onInput={setText} placeholder={EXAMPLE} rows={10} />
      <Check label="Force: also change another owner's entry, or one with a backlog" checked={force} onInput={setForce} />
      {current?.warnings.map((warning) => <div key={warning} class="notice notice-warn" role="status">{sentences(warning)}</div>)}
      {current?.changes.length === 0 && <p role="status">This would change nothing.</p>}
      {current?.changes.map((change) => <Diff key={`${change.kind}/${change.name}`} change={change} />)}
    </FormDialog>
  );
}

// Opens the form of a rule, a check or a connector.
export function EditDefinition({ stored, saved, small }: { stored: Definition; saved: () => void; small?: boolean }) {
  const isRule = stored.fields?.type === "republish";
  const form = (close: () => void) => (isRule || stored.kind === "checks"
    ? <SqlForm isRule={isRule} stored={stored} close={close} saved={saved} />
    : <ConnectorForm stored={stored} close={close} saved={saved} />);
  return <FormButton needs={PUT_DEFINITION} label="Edit" small={small} form={form} />;
}

function Actions({ row, changed }: { row: Definition; changed: () => void }) {
  const mayTry = useAllowed(PUT_DEFINITION) && (row.fields?.select ?? row.fields?.require);
  if (!row.fields) return null;
  const parameters = { kind: row.kind, name: row.name };
  const toggle = `POST definitions/{kind}/{name}/${row.state === "paused" ? "resume" : "pause"}` as const;
  const label = row.state === "paused" ? "Resume" : "Pause";
  const effect = row.kind === "queues" ? "A paused queue collects jobs, but hands none out." : "A paused definition does not act.";
  return (
    <div class="row">
      {!!mayTry && <a class="button button-small" href={hashOf("sql", null, { kind: row.kind, name: row.name })}>Try SQL</a>}
      <FormButton needs={CHANGE} label="Edit" small form={(close) => <Editor stored={row} close={close} saved={changed} />} />
      {row.kind !== "connectors" && row.kind !== "streams" && (
        <ConfirmButton
          needs={toggle} label={label} question={`${label} ${row.name}?`} text={effect}
          danger={false} small done={changed}
          act={async () => outcomeText(`${label}d ${row.name}.`, await ask(toggle, { parameters }))}
        />
      )}
      <DeleteDefinition stored={row} done={changed} small />
    </div>
  );
}

const columnsOf = (changed: () => void): Column<Definition>[] => [
  { title: "Name", head: true, class: "mono", cell: (row) => row.name },
  { title: "Kind", cell: (row) => row.kind },
  { title: "Source", cell: (row) => (row.source === "file" ? "file" : `API${row.owner ? `, owner ${row.owner}` : ""}`) },
  { title: "State", cell: (row) => <Pill tone={TONES[row.state]}>{row.state}</Pill> },
  { title: "Error", class: "words", cell: (row) => row.errors.map(({ node, error }) => `${node}: ${error}`).join(" ") || null },
  { title: "Actions", cell: (row) => <Actions row={row} changed={changed} /> },
];

const undeclaredColumns = (changed: () => void): Column<Undeclared>[] => [
  { title: "Name", head: true, class: "mono", cell: (row) => row.name },
  { title: "Kind", cell: (row) => row.kind },
  { title: "Messages", number: true, cell: (row) => count(row.messages) },
  {
    title: "Actions",
    cell: ({ kind, name }) => <DeleteDefinition stored={{ kind, name, owner: null, revision: null }} done={changed} small />,
  },
];

export function DefinitionsScreen() {
  const { data, error, refresh } = usePoll("definitions", (signal) => ask("GET definitions", { signal }));
  const add = <FormButton needs={CHANGE} label="Add definitions" primary form={(close) => <Editor close={close} saved={refresh} />} />;
  return (
    <>
      <a class="back" href={hashOf("connectors")}>All connectors</a>
      <Title aside={add}>Definitions</Title>
      <p class="quiet">
        Those from a file change in that file.
        {!!data?.targets.length && ` A connector can name these targets: ${data.targets.map((each) => each.name).join(", ")}.`}
      </p>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data?.definitions.length === 0 && <Empty>There are no connectors, checks, queues, receipts, stamps, formats or streams.</Empty>}
      {!!data?.definitions.length && (
        <Table
          cards label="Definitions" columns={columnsOf(refresh)} rows={data.definitions}
          keyOf={(row) => `${row.source} ${row.kind}/${row.name}`}
        />
      )}
      {!!data?.undeclared?.length && (
        <>
          <h2>No longer declared</h2>
          <Table
            cards label="No longer declared" columns={undeclaredColumns(refresh)} rows={data.undeclared}
            keyOf={(row) => `${row.kind}/${row.name}`}
          />
        </>
      )}
    </>
  );
}
