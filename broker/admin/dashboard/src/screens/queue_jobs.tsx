// The oldest waiting, running or dead jobs of a work queue.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import { count, moment } from "../lib/format";
import { decodeBase64 } from "../lib/payload";
import { usePoll } from "../lib/poll";
import { useTenant } from "../lib/tenant_scope";
import { queuePath, type Job } from "../lib/work_queues";
import { ConfirmButton } from "../ui/confirm";
import { Empty, Loading, Problem, Segments } from "../ui/parts";
import { Payload } from "../ui/payload";

const LISTS = [
  { name: "Waiting", path: "waiting", empty: "No job waits.", worker: "assigned to" },
  { name: "Running", path: "running", empty: "No job is running.", worker: "sent to" },
  { name: "Dead letters", path: "dead", empty: "There are no dead letters.", worker: "" },
] as const;

function Remove({ session, job, done }: { session: string; job: Job; done: () => void }) {
  const topic = useTenant().ownTopic(job.topic);
  const id = job.id;
  if (!id) return null;
  return (
    <div class="payload">
      <ConfirmButton
        small needs="DELETE clients/{client_id}/queue" label="Remove" question={`Remove this job on ${topic}?`}
        text="No worker will get it. This cannot be undone." done={done}
        act={async () => {
          await ask(`clients/${encodeURIComponent(session)}/queue`, { method: "DELETE", parameters: { id } });
          return "The job is removed.";
        }}
      />
    </div>
  );
}

export function QueueJobs({ name, changed }: { name: string; changed: () => void }) {
  const tenant = useTenant();
  const [chosen, choose] = useState<string>(LISTS[0].name);
  const [open, setOpen] = useState<string | null>(null);
  const list = LISTS.find((each) => each.name === chosen) ?? LISTS[0];
  const { data, error, refresh } = usePoll(`jobs ${name} ${list.path}`, (signal) =>
    ask<{ messages: Job[]; total: number }>(`${queuePath(name)}/${list.path}`, { signal }), 2_000);
  const session = list.path === "dead" ? `$queue/${name}/dead` : `$queue/${name}`;
  const removed = () => {
    refresh();
    changed();
  };
  return (
    <>
      <h2>Jobs</h2>
      <div class="row">
        <Segments label="Jobs" names={LISTS.map((each) => each.name)} chosen={chosen} choose={choose} />
        {data && data.total > data.messages.length && <span class="quiet">The oldest {data.messages.length} of {count(data.total)}.</span>}
      </div>
      <Problem error={error} />
      {!data && !error && <Loading />}
      {data?.total === 0 && <Empty>{list.empty}</Empty>}
      {data && data.messages.length > 0 && (
        <ul class="messages panel">
          {data.messages.map((job, index) => {
            const key = job.id ?? `${job.received_at} ${index}`;
            const worker = job.worker && `${list.worker} ${tenant.ownId(job.worker)}`;
            const notes = [job.reason, worker, `delivery ${job.delivery}`, moment(job.received_at)];
            return (
              <li key={key}>
                <button type="button" class="message-head" aria-expanded={open === key} onClick={() => setOpen(open === key ? null : key)}>
                  <span class="mono">{tenant.ownTopic(job.topic)}</span>
                  <span class="quiet">{notes.filter(Boolean).join(" · ")}</span>
                </button>
                {open === key && <Payload data={decodeBase64(job.payload_base64)} size={job.payload_bytes} />}
                {open === key && <Remove session={session} job={job} done={removed} />}
              </li>
            );
          })}
        </ul>
      )}
    </>
  );
}
