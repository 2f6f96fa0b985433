// The past of some topics in a stream, as a plot and as a list. The page of a device and that of a stream show it.
import type { ComponentChildren } from "preact";
import { useRef, useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { Stream, StreamMessage, StreamSeries } from "../lib/api_types";
import { duration, moment, plural } from "../lib/format";
import { previewOf } from "../lib/payload";
import { DAY_MS, parametersOf, periodBetween, PERIODS, shifted, SHORTEST_MS, zoomed, type Period } from "../lib/period";
import { useCursors, usePoll } from "../lib/poll";
import { useSeries } from "../lib/series";
import { filled, readPage, type MessageSource } from "../lib/stored_messages";
import { useTenant } from "../lib/tenant_scope";
import { Choice, Empty, Loading, Problem } from "../ui/parts";
import { SeriesPlot } from "../ui/series_plot";
import { MessageRows } from "../ui/stored_messages";
import { Pages } from "../ui/table";

const ROWS = 20;
const ZOOM = 4;

function PeriodChoice({ period, choose }: { period: Period; choose: (period: Period) => void }) {
  const named = period.until === null && PERIODS.some(([ms]) => ms === period.ms);
  const options = PERIODS.map(([ms, name]): [string, string] => [String(ms), name]);
  if (!named) options.push(["other", duration((period.ms ?? 0) / 1000)]);
  return (
    <Choice
      id="past-period" label="Period" value={named ? String(period.ms) : "other"} options={options}
      onInput={(key) => key !== "other" && choose({ ms: Number(key) || null, until: null })}
    />
  );
}

interface MovesProps {
  series: StreamSeries;
  oldest: number; // of the stream's messages
  now: number;
  busy: boolean;
  choose: (period: Period) => void;
}

function Moves({ series, oldest, now, busy, choose }: MovesProps) {
  const [since, until] = [Date.parse(series.since), Date.parse(series.until)];
  const moves: [label: string, to: Period, possible: boolean][] = [
    ["Earlier", shifted(since, until, -1, now), since > oldest],
    ["Later", shifted(since, until, 1, now), until < now],
    ["Zoom in", zoomed(since, until, 1 / ZOOM, now), until - since > SHORTEST_MS],
    ["Zoom out", zoomed(since, until, ZOOM, now), since > oldest || until < now],
  ];
  return (
    <div class="row" role="group" aria-label="Move the period" aria-busy={busy}>
      {moves.map(([label, to, possible]) => (
        <button key={label} type="button" class="button button-small" disabled={!possible} onClick={() => choose(to)}>{label}</button>
      ))}
    </div>
  );
}

function summaryOf(series: StreamSeries, reading: boolean): string {
  const messages = plural(series.messages, "message");
  if (series.next && reading) return `Reading… ${messages} so far.`;
  if (series.next) return `Only the newest ${messages} are plotted. Choose a shorter period or fewer topics, and page back.`;
  const steps = series.points.some((point) => point.min < point.max) ? " The line is the mean, and the band has all readings." : "";
  return `${messages} from ${moment(series.since)} to ${moment(series.until)}.${steps}`;
}

function Messages({ stream, filter, period }: { stream: string; filter: string; period: Period }) {
  const source: MessageSource<StreamMessage> = {
    key: JSON.stringify([stream, filter, period]),
    read: async (query, signal) => {
      const parameters = { name: stream, ...(query.id ? {} : parametersOf(period)), newest_first: true, ...query };
      return { ...await ask("GET streams/{name}/messages", { parameters, signal }), total: null };
    },
    idOf: (message) => message.id,
    timeOf: (message) => message.received_at,
  };
  const [cursors, setCursors] = useCursors(source.key);
  const cursor = cursors.at(-1);
  const key = `${source.key} ${cursor}`;
  const live = period.until === null && !cursor;
  const { data, error } = usePoll(key, (signal) => readPage(source, { filter, limit: ROWS, cursor }, signal), live ? 5_000 : 0);
  if (!data) return error ? <Problem error={error} /> : <Loading />;
  const none = cursor ? "There are no more messages." : `The stream ${stream} has no such message from this period.`;
  return (
    <>
      <Problem error={error} />
      {data.messages.length === 0 && <Empty>{data.next ? "No message matches so far. The next page searches further." : none}</Empty>}
      {data.messages.length > 0 && (
        <MessageRows
          key={key} source={source} messages={data.messages} live actions={() => null}
          notes={(message) => [previewOf(filled(message)), moment(message.received_at)]}
        />
      )}
      <Pages cursors={cursors} next={data.next} turn={setCursors} />
    </>
  );
}

const optionsOf = (names: string[], chosen: string | null, text = (name: string) => name) =>
  [...new Set([...names, ...(chosen ? [chosen] : [])])].sort().map((name): [string, string] => [name, text(name)]);

interface PlotProps {
  stream: Stream;
  filter: string;
  period: Period;
  choose: (period: Period) => void;
  present: { current: number }; // the latest time that the node has named
}

function Plot({ stream, filter, period, choose, present }: PlotProps) {
  const tenant = useTenant();
  const [chosen, setChosen] = useState({ topic: "", field: "" });
  const { series, reading, error } = useSeries({ stream: stream.name, filter, period, ...chosen });
  const plot = (topic: string, field: string) => setChosen({ topic, field });
  if (!series) return <Problem error={error} />;
  present.current = Math.max(present.current, Date.parse(series.until));
  const now = present.current;
  const [topic, field] = [chosen.topic || series.topic, chosen.field || series.field];
  const [topics, fields] = [optionsOf(series.topics, topic, (each) => tenant.ownTopic(each)), optionsOf(series.fields, field)];
  return (
    <>
      <Problem error={error} />
      {topic && (topics.length > 1 || fields.length > 1) && (
        <div class="filters">
          <Choice id="past-topic" label="Topic to plot" value={topic} options={topics} onInput={(to) => plot(to, "")} />
          {field && <Choice id="past-field" label="Field to plot" value={field} options={fields} onInput={(to) => plot(topic, to)} />}
        </div>
      )}
      {series.points.length > 0 && <SeriesPlot series={series} zoom={(since, until) => choose(periodBetween(since, until, now))} />}
      {series.points.length === 0 && series.messages > 0 && topic && !reading && <Empty>This period has no such number.</Empty>}
      <div class="row row-apart">
        <p class="quiet">{summaryOf(series, reading)}</p>
        <Moves series={series} oldest={Date.parse(stream.oldest_at ?? "")} now={now} busy={reading} choose={choose} />
      </div>
    </>
  );
}

// children: the controls that choose `filter`.
export function StreamPast({ stream, filter, children }: { stream: Stream; filter: string; children: ComponentChildren }) {
  const isOld = Date.parse(stream.oldest_at ?? "") < Date.now() - DAY_MS;
  const [period, setPeriod] = useState<Period>({ ms: isOld ? DAY_MS : null, until: null });
  const present = useRef(0);
  return (
    <>
      <div class="filters">
        {children}
        <PeriodChoice period={period} choose={setPeriod} />
      </div>
      <Plot key={`${stream.name} ${filter}`} stream={stream} filter={filter} period={period} choose={setPeriod} present={present} />
      <Messages stream={stream.name} filter={filter} period={period} />
    </>
  );
}
