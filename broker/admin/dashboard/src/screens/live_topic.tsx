// One live topic: its newest message, a plot of a number in it, and the messages before.
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { MessageProperties } from "../lib/api_types";
import { useAllowed } from "../lib/caller";
import { duration, moment, plural } from "../lib/format";
import { MAX_MESSAGES, type LiveTopic, type ShownMessage } from "../lib/live";
import { decodeBase64, preview, previewOf } from "../lib/payload";
import { gapOf, linesOf, rangeOf } from "../lib/plot";
import { hashOf } from "../lib/route";
import type { Birth } from "../lib/sparkplug";
import { useTenant } from "../lib/tenant_scope";
import { Chart } from "../ui/chart";
import { OwnTopic } from "../ui/own_names";
import { Choice, Facts } from "../ui/parts";
import { Payload } from "../ui/payload";
import { Metrics, useBirth } from "../ui/sparkplug";
import { Steady } from "../ui/steady";
import { ClientLink } from "../ui/table";
import { TopicPanel } from "../ui/topic_tree";

function Plot({ messages, birth }: { messages: ShownMessage[]; birth?: Birth }) {
  const lines = useMemo(() => [...linesOf(messages, birth)].filter(([, line]) => line.values.length > 1), [messages, birth]);
  const [chosen, setChosen] = useState("");
  const shown = lines.find(([name]) => name === chosen) ?? lines[0];
  if (!shown) return null;
  const [field, { times, values }] = shown;
  const span = { name: "", ms: Math.max(...times) - Math.min(...times) || 1, gapMs: gapOf(times) };
  return (
    <>
      {lines.length > 1 && (
        <Choice id="plotted" label="Field to plot" value={field} onInput={setChosen} options={lines.map(([name]) => [name, name])} />
      )}
      <Chart
        title={field} series={[{ name: "", tone: 1, values }]} format={String} times={times} span={span} range={rangeOf(values)}
        clock={(time) => moment(new Date(time).toISOString())}
      />
    </>
  );
}

function Properties({ properties }: { properties: MessageProperties | null }) {
  if (!properties) return <p class="quiet small">The properties of this message are too large to show.</p>;
  const { correlation_data_base64: correlation, expiry_seconds: expiry } = properties;
  const all: [string, ComponentChildren][] = [
    ["Content type", properties.content_type],
    ["Payload format", properties.payload_is_utf8 && "UTF-8"],
    ["Response topic", properties.response_topic && <OwnTopic name={properties.response_topic} />],
    ["Correlation data", correlation && preview(decodeBase64(correlation))],
    ["Expires after", expiry !== undefined && duration(expiry)],
    ["User properties", properties.user_properties?.map(([name, value], index) => <p key={index}>{name}: {value}</p>)],
  ];
  const rows = all.filter(([, value]) => value);
  return rows.length > 0 ? <Facts rows={rows} /> : null;
}

export function LiveTopicPanel({ topic, close }: { topic: LiveTopic; close: () => void }) {
  const [chosen, setChosen] = useState<ShownMessage | null>(null); // null: the newest, as it changes
  const mayTrace = useAllowed("POST traces");
  const mayTry = useAllowed("POST rules/try");
  const query = { topic: useTenant().wholeTopic(topic.topic) };
  const birth = useBirth(query.topic);
  const message = chosen ?? topic.messages[0];
  if (!message) return null;
  const publisher = { client: message.client_id ?? "", username: message.username ?? "" };
  const before = topic.messages.find((_, index) => topic.messages[index - 1] === message);
  const listed = topic.count > 0 ? topic.messages.slice(0, MAX_MESSAGES) : [];
  const row = (each: ShownMessage, index: number) => (
    <li key={index}>
      <button type="button" class="message-head" aria-pressed={each === chosen} onClick={() => setChosen(each === chosen ? null : each)}>
        <span class="mono clip">{previewOf(each)}</span>
        <span class="quiet nowrap">{moment(each.time)}</span>
      </button>
    </li>
  );
  return (
    <TopicPanel topic={topic.topic} close={close}>
      <p class="row small">
        <span class="quiet">{moment(message.time)} · QoS {message.qos}{message.retain && ", retained"}</span>
        {message.client_id && <span class="quiet break">from <ClientLink id={message.client_id} publisher /></span>}
        <a href={hashOf("explain", null, query)}>Who gets it?</a>
        {mayTrace && <a href={hashOf("trace", null, query)}>Trace it</a>}
        {mayTry && <a href={hashOf("sql", null, { ...query, ...publisher })}>Try SQL</a>}
      </p>
      <Metrics message={message} birth={birth} />
      <Payload
        data={decodeBase64(message.payload_base64)} size={message.payload_bytes} before={before && decodeBase64(before.payload_base64)}
        decoded={message.decoded} decodedBefore={before?.decoded}
      />
      {message.properties !== undefined && <Properties properties={message.properties} />}
      <Plot messages={topic.messages} birth={birth} />
      {listed.length > 0 && <p class="quiet small">The last {listed.length} of {plural(topic.count, "message")}</p>}
      <Steady key={topic.topic} rows={listed}>
        {(rows) => <ul class="messages history" aria-label="History">{rows.map(row)}</ul>}
      </Steady>
    </TopicPanel>
  );
}
