// The topics that are being published to, as a tree, with the latest messages of each. It needs no MQTT listener.
import { useMemo, useRef, useState } from "preact/hooks";
import { ask } from "../lib/api";
import { useAllowed } from "../lib/caller";
import { bytes, count, moment, plural } from "../lib/format";
import { addRows, MAX_TOPICS, withRetained, type LiveTopic, type LiveTopics } from "../lib/live";
import { decodeBase64, previewOf } from "../lib/payload";
import { usePoll } from "../lib/poll";
import { hashOf, replaceQuery, type Route } from "../lib/route";
import type { LiveMessage, RetainedMessage, TopicRow } from "../lib/types";
import { FormButton, FormDialog } from "../ui/form_dialog";
import { Check, Choice, Empty, Field, Loading, Problem, Silent, TextArea, Title } from "../ui/parts";
import { Payload } from "../ui/payload";
import { TopicTree } from "../ui/topic_tree";

const RETAINED = 1_000; // that the tree begins with
const QOS: [string, string][] = [["0", "0"], ["1", "1"], ["2", "2"]];

interface Changes {
  topics: TopicRow[];
  last: string;
  evicted: number;
  silent_nodes: string[];
}

function PublishForm({ to, close }: { to: string; close: () => void }) {
  const [topic, setTopic] = useState(to);
  const [payload, setPayload] = useState("");
  const [qos, setQos] = useState("1");
  const [retain, setRetain] = useState(false);
  const submit = async () => {
    const answer = await ask<{ no_subscriber: boolean }>("publish", { method: "POST", body: { topic, payload, qos: Number(qos), retain } });
    return `Published to ${topic}${answer.no_subscriber ? "; no subscription matches" : ""}.`;
  };
  return (
    <FormDialog title="Publish a message" action="Publish" submit={submit} close={close}>
      <Field id="pub-topic" label="Topic" value={topic} onInput={setTopic} mono required />
      <TextArea id="pub-payload" label="Payload" value={payload} onInput={setPayload} />
      <Choice id="pub-qos" label="QoS" value={qos} onInput={setQos} options={QOS} />
      <Check label="Retain" checked={retain} onInput={setRetain} />
    </FormDialog>
  );
}

const factsOf = (message: LiveMessage) =>
  `${moment(message.time)} · QoS ${message.qos}${message.retain ? ", retained" : ""} · ${bytes(message.payload_bytes)}`;

function Detail({ topic }: { topic: LiveTopic }) {
  const [chosen, setChosen] = useState<LiveMessage | null>(null); // null: the newest, as it changes
  const mayTrace = useAllowed("POST traces");
  const message = chosen ?? topic.messages[0];
  if (!message) return null;
  return (
    <section class="panel detail" aria-label={`Messages of ${topic.topic}`}>
      <h2 class="mono break">{topic.topic}</h2>
      <p class="row small">
        <span class="quiet">{factsOf(message)}</span>
        <a href={hashOf("explain", null, { topic: topic.topic })}>Who gets it?</a>
        {mayTrace && <a href={hashOf("trace", null, { topic: topic.topic })}>Trace it</a>}
      </p>
      <Payload data={decodeBase64(message.payload_base64)} size={message.payload_bytes} />
      {topic.count > 0 && <p class="quiet small">The last {topic.messages.length} of {plural(topic.count, "message")}</p>}
      <ul class="messages history" aria-label="History">
        {topic.count > 0 && topic.messages.map((each, index) => (
          <li key={index}>
            <button
              type="button" class="message-head" aria-pressed={each === chosen} onClick={() => setChosen(each === chosen ? null : each)}
            >
              <span class="mono clip">{previewOf(each)}</span>
              <span class="quiet">{moment(each.time)}</span>
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
}

function describe({ messages: [newest], count: many }: LiveTopic) {
  return (
    <>
      <span class="badge">{many > 0 ? plural(many, "message") : "retained"}</span>
      {newest && <span class="quiet mono clip">{previewOf(newest)}</span>}
    </>
  );
}

function useLiveTopics(filter: string, watching: boolean) {
  const read = useRef({ after: "", topics: new Map() as LiveTopics, evicted: 0, silent: [] as string[] });
  const { error } = usePoll(`topics ${watching}`, async (signal) => {
    if (!watching) return;
    const answer = await ask<Changes>("topics", { parameters: { filter, after: read.current.after }, signal });
    if (signal.aborted) return;
    const topics = addRows(read.current.topics, answer.topics);
    read.current = { after: answer.last, topics, evicted: answer.evicted, silent: answer.silent_nodes };
  });
  return { ...read.current, error };
}

function Watch({ filter, watching, picked, pick }: {
  filter: string; watching: boolean; picked: string | null; pick: (topic: string) => void;
}) {
  const live = useLiveTopics(filter, watching);
  const { data: retained, error } = usePoll("retained", (signal) =>
    ask<{ messages: RetainedMessage[]; next: string | null }>("retained", { parameters: { filter, limit: RETAINED }, signal }), 10_000);
  const topics = useMemo(() => withRetained(live.topics, retained?.messages ?? []), [live.topics, retained]);
  const shown = topics.find((each) => each.topic === picked);
  const ready = retained && (!watching || live.after);
  return (
    <>
      <Problem error={live.error ?? error} />
      <Silent nodes={live.silent} />
      {(live.evicted > 0 || live.topics.size >= MAX_TOPICS) && (
        <div class="notice notice-warn" role="status">More topics match than can be kept, so some may be missing. Narrow the filter.</div>
      )}
      {!ready && !error && !live.error && topics.length === 0 && <Loading />}
      {ready && topics.length === 0 && <Empty>{watching ? `Watching ${filter}: no message yet.` : "No topic so far."}</Empty>}
      {topics.length > 0 && (
        <div class={shown ? "split" : ""}>
          <div>
            <TopicTree items={topics} picked={picked} pick={pick} describe={describe} />
            <p class="quiet">
              {plural(topics.length, "topic")}{retained?.next && `; of the retained messages only the first ${count(RETAINED)}`}
            </p>
          </div>
          {shown && <Detail key={shown.topic} topic={shown} />}
        </div>
      )}
    </>
  );
}

export function LiveScreen({ route }: { route: Route }) {
  const typed = route.query.filter ?? "";
  // Each filter that is asked for is watched for a while, so not every keystroke may be one.
  const [draft, setDraft] = useState(typed);
  const filter = typed || "#";
  const mayWatch = useAllowed("GET topics");
  const [paused, setPaused] = useState(false);
  const [picked, setPicked] = useState<string | null>(null);
  const actions = (
    <div class="row">
      {mayWatch && <button type="button" class="button" onClick={() => setPaused(!paused)}>{paused ? "Go on" : "Pause"}</button>}
      <FormButton needs="POST publish" label="Publish" primary form={(close) => <PublishForm to={picked ?? ""} close={close} />} />
    </div>
  );
  const apply = (event: Event) => {
    event.preventDefault();
    replaceQuery(route, { filter: draft });
  };
  return (
    <>
      <Title aside={actions}>Live topics</Title>
      {!mayWatch && <p class="quiet">With your role the tree has retained messages only. Watching live messages needs the role operate.</p>}
      <form class="filters" role="search" aria-label="Live topics" onSubmit={apply}>
        <Field id="filter" label="Topic filter" value={draft} onInput={setDraft} mono placeholder="#" />
        <button type="submit" class="button">Show</button>
      </form>
      <Watch key={filter} filter={filter} watching={mayWatch && !paused} picked={picked} pick={setPicked} />
    </>
  );
}
