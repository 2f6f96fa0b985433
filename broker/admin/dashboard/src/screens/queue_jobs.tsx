// The waiting, running or dead jobs of a work queue.
import { ask } from "../lib/api";
import type { Job } from "../lib/api_types";
import { moment } from "../lib/format";
import { replaceQuery, type Route } from "../lib/route";
import type { MessageSource } from "../lib/stored_messages";
import { useTenant } from "../lib/tenant_scope";
import { ConfirmButton } from "../ui/confirm";
import { Segments } from "../ui/parts";
import { MessageRows, StoredMessages } from "../ui/stored_messages";
import { DeadLetterAction } from "./dead_letters";

const LISTS = [
  { name: "Waiting", path: "waiting", empty: "No job waits.", worker: "assigned to" },
  { name: "Running", path: "running", empty: "No job is running.", worker: "sent to" },
  { name: "Dead letters", path: "dead", empty: "There are no dead letters.", worker: "" },
] as const;

function Actions({ name, dead, job: { id, topic }, done }: { name: string; dead: boolean; job: Job; done: () => void }) {
  const tenant = useTenant();
  if (!id) return null;
  const session = dead ? `$queue/${name}/dead` : `$queue/${name}`;
  return (
    <>
      {dead && <DeadLetterAction request="POST queues/{name}/dead/replay" name={name} id={id} topic={topic} done={done} />}
      <ConfirmButton
        small needs="DELETE clients/{client_id}/queue" label="Remove" question={`Remove this job on ${tenant.ownTopic(topic ?? "")}?`}
        text="No worker will get it. This cannot be undone." done={done}
        act={async () => {
          await ask("DELETE clients/{client_id}/queue", { parameters: { client_id: session, id } });
          return "The job is removed.";
        }}
      />
    </>
  );
}

export function QueueJobs({ name, route, changed }: { name: string; route: Route; changed: () => void }) {
  const tenant = useTenant();
  const list = LISTS.find((each) => each.path === route.query.jobs) ?? LISTS[0];
  const dead = list.path === "dead";
  const choose = (chosen: string) => replaceQuery(route, { ...route.query, jobs: LISTS.find((each) => each.name === chosen)?.path ?? "" });
  const source: MessageSource<Job> = {
    key: `jobs ${name}`,
    read: (query, signal) => ask(`GET queues/{name}/${list.path}`, { parameters: { ...query, name }, signal }),
    idOf: (job) => job.id,
    timeOf: (job) => job.received_at,
  };
  const notes = (job: Job) =>
    [job.reason, job.worker && `${list.worker} ${tenant.ownId(job.worker)}`, `delivery ${job.delivery}`, moment(job.received_at)];
  const actions = (job: Job, refresh: () => void) => {
    const done = () => {
      refresh();
      changed();
    };
    return <Actions name={name} dead={dead} job={job} done={done} />;
  };
  return (
    <>
      <h2>Jobs</h2>
      <div class="row"><Segments label="Jobs" names={LISTS.map((each) => each.name)} chosen={list.name} choose={choose} /></div>
      <StoredMessages key={list.path} label={list.name} source={source} prefix={dead ? "dead_" : ""} empty={list.empty}>
        {(messages, refresh) => <MessageRows source={source} messages={messages} notes={notes} actions={(job) => actions(job, refresh)} />}
      </StoredMessages>
    </>
  );
}
