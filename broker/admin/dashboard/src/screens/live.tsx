// The topics that are being published to, as a tree, with the latest messages of each. It needs no MQTT listener.
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { ask } from "../lib/api";
import { useAllowed } from "../lib/caller";
import { count, duration, plural } from "../lib/format";
import { addRows, MAX_TOPICS, withRetained, type LiveTopic, type LiveTopics } from "../lib/live";
import { previewOf } from "../lib/payload";
import { usePoll } from "../lib/poll";
import { replaceQuery, type Route } from "../lib/route";
import { filled } from "../lib/stored_messages";
import { useTenant } from "../lib/tenant_scope";
import { PauseButton } from "../ui/age";
import { FormButton } from "../ui/form_dialog";
import { Empty, Field, Loading, Problem, Silent, Title } from "../ui/parts";
import { TopicTree } from "../ui/topic_tree";
import { LiveTopicPanel } from "./live_topic";
import { PublishForm } from "./publish_form";

const RETAINED = 1_000; // that the tree begins with
const ACTIVE_MS = 3_000;
// The messages of a topic or a branch. The badge is lit while messages arrive.
function activity(topics: LiveTopic[]) {
  const messages = topics.reduce((sum, topic) => sum + topic.count, 0);
  if (messages === 0) return null;
  const quietMs = Date.now() - topics.reduce((last, topic) => Math.max(last, topic.changedAt), 0);
  if (quietMs < ACTIVE_MS) return <span class="badge badge-active">{plural(messages, "message")}</span>;
  return <span class="badge">{plural(messages, "message")}, {duration(quietMs / 1000)} ago</span>;
}

function describe(topic: LiveTopic) {
  return (
    <>
      {activity([topic]) ?? <span class="badge">retained</span>}
      {topic.messages[0] && <span class="quiet mono clip">{previewOf(topic.messages[0])}</span>}
    </>
  );
}

function useLiveTopics(filter: string, watching: boolean, picked: string | null) {
  const tenant = useTenant();
  const read = useRef({ after: "", topics: new Map() as LiveTopics, evicted: 0, silent: [] as string[] });
  const { error } = usePoll(`topics ${watching}`, async (signal) => {
    if (!watching) return;
    const answer = await ask("GET topics", { parameters: { filter, after: read.current.after }, signal });
    if (signal.aborted) return;
    const topics = addRows(read.current.topics, tenant.ownMessages(answer.topics), Date.now(), picked);
    read.current = { after: answer.last, topics, evicted: answer.evicted, silent: answer.silent_nodes };
  });
  return { ...read.current, error };
}

function Watch({ filter, client, watching, picked, pick }: {
  filter: string; client: string; watching: boolean; picked: string | null; pick: (topic: string | null) => void;
}) {
  const tenant = useTenant();
  const parameters = { filter: tenant.wholeFilter(filter), limit: RETAINED };
  const live = useLiveTopics(parameters.filter, watching, picked);
  const { data: retained, error } = usePoll("retained", (signal) => ask("GET retained", { parameters, signal }), 10_000);
  const topics = useMemo(() => {
    const all = withRetained(live.topics, tenant.ownMessages(retained?.messages.map(filled) ?? []));
    return client ? all.filter((topic) => topic.messages.some((message) => message.client_id === tenant.wholeId(client))) : all;
  }, [live.topics, retained, client]);
  const shown = topics.find((each) => each.topic === picked);
  const ready = retained && (!watching || live.after);
  return (
    <>
      <Problem error={tenant.topicError(filter) ?? live.error ?? error} />
      <Silent nodes={live.silent} />
      {(live.evicted > 0 || live.topics.size >= MAX_TOPICS) && (
        <div class="notice notice-warn" role="status">More topics match than can be kept, so some may be missing. Narrow the filter.</div>
      )}
      {!ready && !error && !live.error && topics.length === 0 && <Loading />}
      {ready && topics.length === 0 && <Empty>{watching ? `Watching ${filter}: no message yet.` : "No topic so far."}</Empty>}
      {topics.length > 0 && (
        <div class={shown ? "split" : ""}>
          <div>
            <TopicTree items={topics} picked={picked} pick={pick} describe={describe} summarize={activity} />
            <p class="quiet">
              {plural(topics.length, "topic")}{!client && retained?.next && `; of the retained messages only the first ${count(RETAINED)}`}
            </p>
          </div>
          {shown && <LiveTopicPanel key={shown.topic} topic={shown} close={() => pick(null)} />}
        </div>
      )}
    </>
  );
}

export function LiveScreen({ route }: { route: Route }) {
  const tenant = useTenant();
  const typed = tenant.ownTopic(route.query.filter);
  // Each filter that is asked for is watched for a while, so not every keystroke may be one.
  const [draft, setDraft] = useState(typed);
  useLayoutEffect(() => setDraft(typed), [typed]);
  const filter = typed || "#";
  const client = tenant.ownId(route.query.client);
  const mayWatch = useAllowed("GET topics");
  const [paused, setPaused] = useState<string | null>(null);
  const [picked, setPicked] = useState<string | null>(null);
  const actions = (
    <div class="row">
      {mayWatch && <PauseButton since={paused} change={setPaused} />}
      <FormButton needs="POST publish" label="Publish" primary form={(close) => <PublishForm to={picked ?? ""} close={close} />} />
    </div>
  );
  const apply = (event: Event) => {
    event.preventDefault();
    replaceQuery(route, { filter: tenant.wholeTopic(draft), client });
  };
  return (
    <>
      <Title aside={actions}>Live topics</Title>
      {!mayWatch && <p class="quiet">With your role the tree has retained messages only. Watching live messages needs the role operate.</p>}
      <form class="filters" role="search" aria-label="Live topics" onSubmit={apply}>
        <Field id="filter" label="Topic filter" value={draft} onInput={setDraft} mono placeholder="#" />
        <button type="submit" class="button">Show</button>
        <Field
          id="client" label="Only topics of this client id" value={client} mono
          onInput={(value) => replaceQuery(route, { ...route.query, client: value })}
        />
      </form>
      <Watch key={filter} filter={filter} client={client} watching={mayWatch && !paused} picked={picked} pick={setPicked} />
    </>
  );
}
