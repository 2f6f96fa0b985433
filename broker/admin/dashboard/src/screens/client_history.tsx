// A device's past: its messages in the streams, as a plot and as a list.
import { useState } from "preact/hooks";
import { ApiError, ask } from "../lib/api";
import type { StreamMessage } from "../lib/api_types";
import { filtersInStream } from "../lib/device_topics";
import { moment, plural } from "../lib/format";
import { previewOf } from "../lib/payload";
import { usePoll } from "../lib/poll";
import { filled, readPage, type MessageSource } from "../lib/stored_messages";
import { useTenant } from "../lib/tenant_scope";
import { Choice, Empty, Loading, Problem } from "../ui/parts";
import { MessageRows } from "../ui/stored_messages";
import { Plot } from "./live_topic";

const MOST = 1_000;
const ROWS = 20;
const PERIODS: [string, string][] = [["1h", "Last hour"], ["24h", "Last day"], ["7d", "Last week"], ["earliest", "All"]];

function Past({ stream, filter, since }: { stream: string; filter: string; since: string }) {
  const tenant = useTenant();
  const [rows, setRows] = useState(ROWS);
  const [chosen, setChosen] = useState("");
  const source: MessageSource<StreamMessage> = {
    key: stream,
    read: async (query, signal) => ({
      ...await ask("GET streams/{name}/messages", { parameters: { name: stream, since, newest_first: true, ...query }, signal }),
      total: null,
    }),
    idOf: (message) => message.id,
    timeOf: (message) => message.received_at,
  };
  const key = `past ${stream} ${filter} ${since}`;
  const { data, error } = usePoll(key, (signal) => readPage(source, { filter, limit: MOST }, signal), 5_000);
  if (!data) return error ? <Problem error={error} /> : <Loading />;
  const messages = data.messages.map((message) => ({ ...filled(message), time: message.received_at, retain: false }));
  if (messages.length === 0) return <Empty>The stream {stream} has no message of this device from this period.</Empty>;
  const topics = [...new Set(messages.map((message) => message.topic))].sort();
  const topic = topics.includes(chosen) ? chosen : topics[0];
  return (
    <>
      <Problem error={error} />
      {topics.length > 1 && (
        <Choice
          id="past-topic" label="Topic to plot" value={topic ?? ""} onInput={setChosen}
          options={topics.map((each) => [each, tenant.ownTopic(each)])}
        />
      )}
      <Plot messages={messages.filter((message) => message.topic === topic)} />
      <p class="quiet">{data.next && "The newest "}{plural(messages.length, "message")}, since {moment(messages.at(-1)?.time ?? null)}.</p>
      <MessageRows
        key={key} source={source} messages={data.messages} limit={rows} live actions={() => null}
        notes={(message) => [previewOf(filled(message)), moment(message.received_at)]}
      />
      {rows < messages.length && <button type="button" class="button button-small" onClick={() => setRows(rows * 5)}>Show more</button>}
    </>
  );
}

// names: as the device knows them. prefix: of its tenant's topics. It shows nothing while no stream is declared.
export function History({ names, prefix }: { names: string[]; prefix: string }) {
  const tenant = useTenant();
  const [since, setSince] = useState("24h");
  const [chosen, setChosen] = useState("");
  // The device's name can stand at several levels, so each guess is tried.
  const { data, error } = usePoll(`streams of ${prefix} ${names.join(" ")}`, async (signal) => {
    const { streams } = await ask("GET streams", { signal });
    const found: { key: string; stream: string; filter: string }[] = [];
    for (const { name, from } of streams.filter((each) => each.owner)) {
      for (const filter of filtersInStream(from, names, prefix)) {
        const parameters = { name, filter, limit: 1, newest_first: true };
        const { messages } = await ask("GET streams/{name}/messages", { parameters, signal });
        if (messages.length > 0) found.push({ key: `${name} ${filter}`, stream: name, filter });
      }
    }
    return streams.length > 0 ? found : null;
  }, 15_000);
  const forbidden = error instanceof ApiError && error.status === 403;
  if (!data && (!error || forbidden)) return null;
  const shown = data?.find((each) => each.key === chosen) ?? data?.[0];
  return (
    <section class="past" aria-label="History">
      <h2>History</h2>
      <Problem error={error} />
      {data && !shown && <Empty>No stream has a topic with its client id or user name in the place of a wildcard.</Empty>}
      {data && shown && (
        <>
          <div class="filters">
            <Choice
              id="past-filter" label="Topics" value={shown.key} onInput={setChosen}
              options={data.map((each) => [each.key, `${tenant.ownTopic(each.filter)} in ${each.stream}`])}
            />
            <Choice id="past-since" label="Period" value={since} onInput={setSince} options={PERIODS} />
          </div>
          <Past key={shown.key} stream={shown.stream} filter={shown.filter} since={since} />
        </>
      )}
    </section>
  );
}
