// Refills a connector or a work queue from a stream, and shows how far that has come.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { Stream, StreamReplay } from "../lib/api_types";
import { sends } from "../lib/connectors";
import { count, moment, plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import { ConfirmButton } from "../ui/confirm";
import { FormButton, FormDialog } from "../ui/form_dialog";
import { Choice, Field, Pill, Problem } from "../ui/parts";
import { ClientLink, Table, type Column } from "../ui/table";

const REPLAY = "POST streams/{name}/replays";
const CANCEL = "DELETE streams/{name}/replays";

// A rule that publishes cannot be a target, because it would raise its alarms again.
async function readTargets(signal: AbortSignal): Promise<string[]> {
  const [{ connectors }, { queues }] = await Promise.all([ask("GET connectors", { signal }), ask("GET queues", { signal })]);
  return [
    ...connectors.filter((each) => sends(each) && each.type !== "republish").map((each) => `connector/${each.name}`),
    ...queues.filter((each) => each.settings).map((each) => `queue/${each.name}`),
  ];
}

const wordsOf = (target: string) => target.replace("/", " ");

function ReplayForm({ stream, close, done }: { stream: Stream; close: () => void; done: () => void }) {
  const { data: targets, error } = usePoll("targets", readTargets, 0);
  const [into, setInto] = useState("");
  const [since, setSince] = useState("");
  const [until, setUntil] = useState("");
  const [filter, setFilter] = useState("");
  const submit = async () => {
    if (!into) throw new Error("Choose the connector or queue that gets the messages.");
    await ask(REPLAY, { parameters: { name: stream.name, into, since, until, filter } });
    done();
    return `The replay into ${wordsOf(into)} has begun.`;
  };
  const options = (targets ?? []).map((target): [string, string] => [target, wordsOf(target)]);
  return (
    <FormDialog title={`Replay ${stream.name}`} action="Replay" waiting={!targets?.length} submit={submit} close={close}>
      <p class="quiet">The stream has {plural(stream.messages ?? 0, "message")}, since {moment(stream.oldest_at)}.</p>
      <Problem error={error} />
      {targets?.length === 0 && <p class="notice">There is no connector or work queue to replay into.</p>}
      <Choice id="replay-into" label="Into" value={into} onInput={setInto} options={[["", "choose…"], ...options]} />
      <Field id="replay-since" label="Since" value={since} onInput={setSince} placeholder="24h, 2026-12-01T08:00:00Z, earliest" required />
      <Field id="replay-until" label="Until" value={until} onInput={setUntil} placeholder="now" />
      <Field id="replay-filter" label="Only the topics" value={filter} onInput={setFilter} placeholder="#" mono />
      <p class="quiet">Only this target gets the messages, also those that it has had before.</p>
    </FormDialog>
  );
}

export function ReplayButton({ stream, done }: { stream: Stream; done: () => void }) {
  return <FormButton needs={REPLAY} label="Replay" form={(close) => <ReplayForm stream={stream} close={close} done={done} />} />;
}

// A replay that has skipped messages stays listed after its end, until it is dismissed.
function Cancel({ name, replay: { into, left }, done }: { name: string; replay: StreamReplay; done: () => void }) {
  const label = left > 0 ? "End" : "Dismiss";
  const rest = left > 0 ? `It leaves out up to ${plural(left, "message")}. ` : "";
  return (
    <ConfirmButton
      small needs={CANCEL} label={label} question={`${label} the replay into ${wordsOf(into)}?`} danger={left > 0} done={done}
      text={`${rest}What the target has got stays there.`}
      act={async () => {
        await ask(CANCEL, { parameters: { name, into } });
        return `The replay into ${wordsOf(into)} has ended.`;
      }}
    />
  );
}

export function Replays({ stream, changed }: { stream: Stream; changed: () => void }) {
  if (stream.replays.length === 0) return null;
  const columns: Column<StreamReplay>[] = [
    { title: "Into", head: true, cell: (row) => <ClientLink id={`$${row.into}`} /> },
    { title: "State", cell: (row) => <Pill>{row.left > 0 ? "running" : "ended"}</Pill> },
    { title: "Left", number: true, cell: (row) => count(row.left) },
    { title: "Skipped", number: true, cell: (row) => (row.skipped === null ? "unknown" : count(row.skipped)) },
    { title: "Action", cell: (row) => <Cancel name={stream.name} replay={row} done={changed} /> },
  ];
  return (
    <>
      <h2>Replays</h2>
      <Table cards label="Replays" columns={columns} rows={stream.replays} keyOf={(row) => row.into} />
      <p class="quiet">A replay waits while its target is full.</p>
    </>
  );
}
