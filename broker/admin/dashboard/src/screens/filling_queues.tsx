// The queues that are full or will be, each with its remedy.
import type { FillingQueue, Overview } from "../lib/api_types";
import { PUT_DEFINITION } from "../lib/definitions";
import { hashOf } from "../lib/route";
import { withPages } from "../lib/sentences";
import { queueOfSession } from "../lib/work_queues";
import { FormButton } from "../ui/form_dialog";
import { ClientLink } from "../ui/table";
import { QueueForm } from "./definition_forms";
import { useStored } from "./definitions";
import { DeleteSession } from "./session_queue";

const MOST = 10;

const urgency = (queue: FillingQueue) => (queue.refusing ? 0 : queue.seconds_left ?? Number.MAX_SAFE_INTEGER);

// Of all nodes: those that refuse, and then those that will be full first.
export function fillingQueues(overview: Overview | null): FillingQueue[] {
  return overview?.nodes.flatMap((node) => node.filling_queues ?? []).sort((a, b) => urgency(a) - urgency(b)) ?? [];
}

// The node names a command that shows more. Here a link or the page itself does that.
const textOf = (queue: FillingQueue) => withPages(queue.text.replace(/ To see [^,]*, run: .*$/, ""));

function RaiseLimit({ name }: { name: string }) {
  const { stored, refresh } = useStored("queues", name, 5_000);
  const form = (close: () => void) => <QueueForm limits stored={stored} close={close} saved={refresh} />;
  return stored ? <FormButton needs={PUT_DEFINITION} label="Raise its limit" small form={form} /> : null;
}

function Remedy({ queue }: { queue: FillingQueue }) {
  const { kind, client_id, name } = queue;
  if (kind === "session") return queue.offline_since ? <DeleteSession small id={client_id} messages={queue.queued_messages} /> : null;
  if (kind === "work_queue") return queue.limit.startsWith("queues[].") ? <RaiseLimit name={name} /> : null;
  if (kind !== "dead_letters" || !queueOfSession(client_id)) return null;
  return <a class="button button-small" href={hashOf("queues", name, { tenant: "", jobs: "dead" })}>Show the dead letters</a>;
}

function Notice({ queues, tone }: { queues: FillingQueue[]; tone: "bad" | "warn" }) {
  if (queues.length === 0) return null;
  return (
    <div class={`notice notice-${tone} filling`} role="status" data-test="filling">
      {queues.slice(0, MOST).map((queue) => (
        <div key={queue.client_id} class="row row-apart">
          <p><ClientLink id={queue.client_id} />: {textOf(queue)}</p>
          <Remedy queue={queue} />
        </div>
      ))}
    </div>
  );
}

// of: only the session with this client id, and its dead letters.
export function FillingNotices({ overview, of }: { overview: Overview | null; of?: string }) {
  const queues = fillingQueues(overview).filter(({ client_id }) => !of || client_id === of || client_id.startsWith(`${of}/`));
  return (
    <>
      <Notice tone="bad" queues={queues.filter((queue) => queue.refusing)} />
      <Notice tone="warn" queues={queues.filter((queue) => !queue.refusing)} />
    </>
  );
}
