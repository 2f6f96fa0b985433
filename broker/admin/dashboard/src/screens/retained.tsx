// Retained messages: a filter, a list or a tree of topics, and one message in full.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { RetainedMessage } from "../lib/api_types";
import { bytes, expiry, moment } from "../lib/format";
import { previewOf } from "../lib/payload";
import { replaceQuery, type Route } from "../lib/route";
import { filled, type Filled, type MessageSource } from "../lib/stored_messages";
import { useTenant, type TenantScope } from "../lib/tenant_scope";
import { ConfirmButton } from "../ui/confirm";
import { FormButton } from "../ui/form_dialog";
import { Facts, Scroll, Segments, Title } from "../ui/parts";
import { StoredMessages, StoredPayload } from "../ui/stored_messages";
import { TopicPanel, TopicTree } from "../ui/topic_tree";
import { PublishForm } from "./publish_form";

const PAGE = 500;
const NO_MATCH = "No retained message matches.";

type Message = Filled<RetainedMessage>;

interface Picking {
  picked: string | null;
  pick: (topic: string) => void;
}

function List({ messages, picked, pick }: { messages: Message[] } & Picking) {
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

const describe = (message: Message) => <span class="quiet mono clip">{previewOf(message)}</span>;

// The messages keep their whole topics. Those that no device of the tenant can receive are left out.
const sourceOf = (tenant: TenantScope): MessageSource<Message> => ({
  key: "retained",
  read: async ({ filter, id: _id, ...query }, signal) => {
    const page = await ask("GET retained", { parameters: { ...query, filter: filter || tenant.wholeFilter("#") }, signal });
    return { ...page, total: null, messages: page.messages.map(filled).filter((each) => tenant.ownMessages([each]).length > 0) };
  },
  idOf: () => null,
  timeOf: (message) => message.stored_at,
});

function Detail({ message, changed, close }: { message: Message; changed: () => void; close: () => void }) {
  const tenant = useTenant();
  const source = sourceOf(tenant);
  const topic = tenant.ownTopic(message.topic);
  return (
    <TopicPanel topic={topic} close={close}>
      <Facts
        rows={[
          ["Stored", moment(message.stored_at)],
          ["Expires", message.expires_at ? moment(message.expires_at) : expiry(null)],
          ["QoS", String(message.qos)],
        ]}
      />
      <StoredPayload key={message.topic} source={source} message={message}>
        <ConfirmButton
          small needs="DELETE retained" label="Delete" question={`Delete the retained message of ${topic}?`}
          text="It is deleted on all nodes. New subscribers will not get it."
          act={async () => {
            await ask("DELETE retained", { parameters: { filter: message.topic } });
            return `The retained message of ${topic} is deleted.`;
          }}
          done={changed}
        />
      </StoredPayload>
    </TopicPanel>
  );
}

export function RetainedScreen({ route }: { route: Route }) {
  const tenant = useTenant();
  const tree = route.query.view === "tree";
  const [picked, setPicked] = useState<string | null>(null);
  const choose = (name: string) => replaceQuery(route, { ...route.query, view: name === "Tree" ? "tree" : "" });
  const views = <Segments label="Show as" names={["List", "Tree"]} chosen={tree ? "Tree" : "List"} choose={choose} />;
  const show = (messages: Message[], refresh: () => void) => {
    const own = tenant.ownMessages(messages);
    const message = messages.find((each) => tenant.ownTopic(each.topic) === picked);
    return (
      <div class={message ? "split" : ""}>
        <div>
          {tree
            ? <TopicTree items={own} picked={picked} pick={setPicked} describe={describe} />
            : <List messages={own} picked={picked} pick={setPicked} />}
        </div>
        {message && <Detail message={message} changed={refresh} close={() => setPicked(null)} />}
      </div>
    );
  };
  const form = (close: () => void) => <PublishForm retained to={picked ?? ""} close={close} />;
  return (
    <>
      <Title aside={<FormButton needs="POST publish" label="Publish" primary form={form} />}>Retained messages</Title>
      <StoredMessages label="Retained messages" source={sourceOf(tenant)} limit={PAGE} empty={NO_MATCH} noMatch={NO_MATCH} controls={views}>
        {show}
      </StoredMessages>
    </>
  );
}
