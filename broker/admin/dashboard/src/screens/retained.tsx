// Retained messages: a filter, a list or a tree of topics, and one message in full.
import { useMemo, useState } from "preact/hooks";
import { ask } from "../lib/api";
import { bytes, expiry, moment, plural } from "../lib/format";
import { decodeBase64, previewOf } from "../lib/payload";
import { usePoll, useSettled } from "../lib/poll";
import { replaceQuery, type Route } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import type { RetainedMessage } from "../lib/types";
import { ConfirmButton } from "../ui/confirm";
import { Empty, Facts, Field, Loading, Problem, Scroll, Title } from "../ui/parts";
import { Payload } from "../ui/payload";
import { TopicPanel, TopicTree } from "../ui/topic_tree";

const PAGE = 500;

interface Answer {
  messages: RetainedMessage[];
  next: string | null;
}

interface Picking {
  picked: string | null;
  pick: (topic: string) => void;
}

function List({ messages, picked, pick }: { messages: RetainedMessage[] } & Picking) {
  return (
    <Scroll label="Retained messages">
      <table>
        <thead>
          <tr>
            <th scope="col">Topic</th><th scope="col" class="wide">Payload</th><th scope="col" class="number">Size</th>
            <th scope="col" class="number">QoS</th><th scope="col" class="wide">Stored</th>
          </tr>
        </thead>
        <tbody>
          {messages.map((message) => (
            <tr key={message.topic} class={picked === message.topic ? "picked" : ""}>
              <th scope="row">
                <button type="button" class="link mono" aria-pressed={picked === message.topic} onClick={() => pick(message.topic)}>
                  {message.topic}
                </button>
              </th>
              <td class="wide mono clip">{previewOf(message)}</td>
              <td class="number nowrap">{bytes(message.payload_bytes)}</td>
              <td class="number">{message.qos}</td>
              <td class="wide nowrap">{moment(message.stored_at)}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  );
}

const describe = (message: RetainedMessage) => <span class="quiet mono clip">{previewOf(message)}</span>;

function Detail({ message, changed, close }: { message: RetainedMessage; changed: () => void; close: () => void }) {
  const tenant = useTenant();
  const data = useMemo(() => decodeBase64(message.payload_base64), [message.payload_base64]);
  return (
    <TopicPanel topic={message.topic} close={close}>
      <Facts
        rows={[
          ["Stored", moment(message.stored_at)],
          ["Expires", message.expires_at ? moment(message.expires_at) : expiry(null)],
          ["QoS", String(message.qos)],
        ]}
      />
      <Payload key={message.topic} data={data} size={message.payload_bytes} />
      <ConfirmButton
        needs="DELETE retained" label="Delete" question={`Delete the retained message of ${message.topic}?`}
        text="It is deleted on all nodes. New subscribers will not get it."
        act={async () => {
          await ask("retained", { method: "DELETE", parameters: { filter: tenant.wholeTopic(message.topic) } });
          return `The retained message of ${message.topic} is deleted.`;
        }}
        done={changed}
      />
    </TopicPanel>
  );
}

export function RetainedScreen({ route }: { route: Route }) {
  const tenant = useTenant();
  const filter = tenant.ownTopic(route.query.filter ?? "#");
  const tree = route.query.view === "tree";
  const settled = useSettled(filter) || "#";
  const { data, error, refresh } = usePoll(`retained ${settled}`, async (signal) => {
    const answer = await ask<Answer>("retained", { parameters: { filter: tenant.wholeFilter(settled), limit: PAGE }, signal });
    return { ...answer, messages: tenant.ownMessages(answer.messages) };
  }, 2_000);
  const [picked, setPicked] = useState<string | null>(null);
  const message = data?.messages.find((each) => each.topic === picked);
  const set = (name: string, value: string) => replaceQuery(route, { ...route.query, [name]: value });
  const views: [string, string][] = [["", "List"], ["tree", "Tree"]];
  return (
    <>
      <Title>Retained messages</Title>
      <form class="filters" role="search" aria-label="Retained messages" onSubmit={(event) => event.preventDefault()}>
        <Field
          id="filter" label="Topic filter" value={filter} onInput={(value) => set("filter", tenant.wholeTopic(value))} mono placeholder="#"
        />
        <div class="segments" role="group" aria-label="Show as">
          {views.map(([key, name]) => (
            <button key={name} type="button" aria-pressed={tree === (key === "tree")} onClick={() => set("view", key)}>{name}</button>
          ))}
        </div>
      </form>
      <Problem error={tenant.topicError(settled) ?? error} />
      {!data && !error && <Loading />}
      {data && data.messages.length === 0 && <Empty>No retained message matches.</Empty>}
      {data && data.messages.length > 0 && (
        <div class={message ? "split" : ""}>
          <div>
            {tree
              ? <TopicTree items={data.messages} picked={picked} pick={setPicked} describe={describe} />
              : <List messages={data.messages} picked={picked} pick={setPicked} />}
            <p class="quiet">
              {data.next ? `The first ${data.messages.length}; a narrower filter shows others.` : plural(data.messages.length, "message")}
            </p>
          </div>
          {message && <Detail message={message} changed={refresh} close={() => setPicked(null)} />}
        </div>
      )}
    </>
  );
}
