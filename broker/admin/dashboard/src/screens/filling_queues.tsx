// The queues that are full or will be, each with a link to the page where it can be emptied or removed.
import type { FillingQueue, Overview } from "../lib/api_types";
import { withPages } from "../lib/sentences";
import { ClientLink } from "../ui/table";

const MOST = 10;

const urgency = (queue: FillingQueue) => (queue.refusing ? 0 : queue.seconds_left ?? Number.MAX_SAFE_INTEGER);

// Of all nodes: those that refuse, and then those that will be full first.
export function fillingQueues(overview: Overview): FillingQueue[] {
  return overview.nodes.flatMap((node) => node.filling_queues ?? []).sort((a, b) => urgency(a) - urgency(b));
}

function Notice({ queues, tone }: { queues: FillingQueue[]; tone: "bad" | "warn" }) {
  if (queues.length === 0) return null;
  return (
    <div class={`notice notice-${tone}`} role="status" data-test="filling">
      {queues.slice(0, MOST).map(({ client_id, text }) => <p key={client_id}><ClientLink id={client_id} />: {withPages(text)}</p>)}
    </div>
  );
}

export function FillingNotices({ overview }: { overview: Overview }) {
  const queues = fillingQueues(overview);
  return (
    <>
      <Notice tone="bad" queues={queues.filter((queue) => queue.refusing)} />
      <Notice tone="warn" queues={queues.filter((queue) => !queue.refusing)} />
    </>
  );
}
