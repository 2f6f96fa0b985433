// Reads one number of a stream over a period, as the node condenses it.
import { useRef, useState } from "preact/hooks";
import { ask } from "./api";
import type { SeriesPoint, StreamSeries } from "./api_types";
import { parametersOf, type Period } from "./period";
import { usePoll } from "./poll";

const POINTS = 400;
const MAX_PAGES = 50; // of about half a second of the node's work
const EVERY_MS = 5_000;
const REST_MS = 10_000; // for each page but the first, before a series is read again

export interface SeriesQuery {
  stream: string;
  filter: string;
  period: Period;
  topic: string; // empty: the node chooses, as with `field`
  field: string;
}

function joinPoints(a: SeriesPoint, b: SeriesPoint): SeriesPoint {
  const count = a.count + b.count;
  return {
    first_at: a.first_at < b.first_at ? a.first_at : b.first_at, last_at: a.last_at > b.last_at ? a.last_at : b.last_at,
    count, min: Math.min(a.min, b.min), max: Math.max(a.max, b.max), mean: (a.mean * a.count + b.mean * b.count) / count,
  };
}

export function withPage(series: StreamSeries, page: StreamSeries): StreamSeries {
  const steps = new Map<number, SeriesPoint>();
  for (const point of [...series.points, ...page.points]) {
    const step = Math.floor((Date.parse(point.first_at) - Date.parse(page.since)) / page.step_ms);
    const other = steps.get(step);
    steps.set(step, other ? joinPoints(other, point) : point);
  }
  const union = (names: "topics" | "fields") => [...new Set([...series[names], ...page[names]])].sort();
  return {
    ...page, messages: series.messages + page.messages, topics: union("topics"), fields: union("fields"),
    points: [...steps].sort(([a], [b]) => a - b).map(([, point]) => point),
  };
}

// After MAX_PAGES, the result still has `next`.
async function readSeries(query: SeriesQuery, signal: AbortSignal, progress: (series: StreamSeries) => void) {
  const request = "GET streams/{name}/series";
  const fixed = { name: query.stream, filter: query.filter, points: POINTS };
  const first = { ...fixed, ...parametersOf(query.period), topic: query.topic, field: query.field };
  let series = await ask(request, { parameters: first, signal });
  let pages = 1;
  for (; series.next && pages < MAX_PAGES; pages += 1) {
    progress(series);
    const { since, until, topic, field, next: cursor } = series;
    const parameters = { ...fixed, since, until, topic: topic ?? "", field: field ?? "", cursor };
    series = withPage(series, await ask(request, { parameters, signal }));
  }
  return { series, pages };
}

// While `reading`, `series` is the part that has arrived, or else the series of the query before.
export function useSeries(query: SeriesQuery): { series: StreamSeries | null; reading: boolean; error: unknown } {
  const key = JSON.stringify(query);
  const [part, setPart] = useState<StreamSeries | null>(null);
  const last = useRef<{ key: string; series: StreamSeries; staleAt: number } | null>(null);
  const { data, error } = usePoll(key, async (signal) => {
    if (last.current?.key === key && performance.now() < last.current.staleAt) return last.current.series;
    // What the node has chosen stays, or the plot would switch to the topic of each new message.
    const before = last.current?.series;
    const topic = query.topic || (before?.topic ?? "");
    const field = query.field || (topic === before?.topic ? before.field ?? "" : "");
    const { series, pages } = await readSeries({ ...query, topic, field }, signal, setPart);
    last.current = { key, series, staleAt: performance.now() + REST_MS * (pages - 1) };
    setPart(series);
    return series;
  }, query.period.until === null ? EVERY_MS : 0, false);
  return { series: data ?? (error ? null : part), reading: !data && !error, error };
}
