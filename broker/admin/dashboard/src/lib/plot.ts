// The numbers in a topic's payloads, as lines over time. Pure.
//
// The node finds the numbers of a stream's messages by the same rules, in payload_numbers.cc.
import type { SeriesPoint } from "./api_types";
import type { ShownMessage } from "./live";
import { asText, decodeBase64 } from "./payload";
import { labelOf, metricsOf, type Birth } from "./sparkplug";

const MAX_FIELDS = 100;
const MIN_GAP_MS = 2_000; // less may be the network's delay
const NUMBER = /^\s*([-+]?\d+(?:\.\d+)?(?:e[-+]?\d+)?)(?:\s*[°%]\D{0,3}| \D{1,8})?\s*$/i; // with or without a unit

export interface Line {
  times: number[];
  values: number[];
}

function numbersIn(value: unknown, path: string): [string, number][] {
  if (typeof value === "object" && value !== null) {
    return Object.entries(value).flatMap(([key, inner]) => numbersIn(inner, path ? `${path}.${key}` : key));
  }
  const number = Number(NUMBER.exec(String(value))?.[1]);
  // A larger number would be shown with other digits than were sent.
  return Math.abs(number) <= Number.MAX_SAFE_INTEGER ? [[path || "value", number]] : [];
}

function valueOf(message: ShownMessage, birth?: Birth): unknown {
  const metrics = metricsOf(message, birth);
  if (metrics) return Object.fromEntries(metrics.map((metric) => [labelOf(metric), metric.number]));
  if (message.decoded) return JSON.parse(message.decoded.json ?? "null");
  const data = decodeBase64(message.payload_base64);
  const text = data.length < message.payload_bytes ? null : asText(data);
  try {
    return JSON.parse(text ?? "");
  } catch {
    return text;
  }
}

// A line for each numeric field, by its path. messages: the newest first.
export function linesOf(messages: ShownMessage[], birth?: Birth): Map<string, Line> {
  const lines = new Map<string, Line>();
  for (const message of messages) {
    for (const [field, value] of numbersIn(valueOf(message, birth), "")) {
      if (!lines.has(field) && lines.size < MAX_FIELDS) lines.set(field, { times: [], values: [] });
      lines.get(field)?.times.unshift(Date.parse(message.time ?? ""));
      lines.get(field)?.values.unshift(value);
    }
  }
  return lines;
}

// The distance of readings beyond which the device was silent: three times the usual one.
function gapOfDistances(distances: [ms: number, times: number][]): number {
  let rest = distances.reduce((sum, [, times]) => sum + times, 0) / 2;
  const median = distances.sort(([a], [b]) => a - b).find(([, times]) => (rest -= times) <= 0);
  return Math.max(MIN_GAP_MS, 3 * (median?.[0] ?? 0));
}

// times: the oldest first.
export function gapOf(times: number[]): number {
  return gapOfDistances(times.slice(1).map((time, index) => [time - (times[index] ?? 0), 1]));
}

// The readings of a point are taken to be evenly spaced.
export function gapOfPoints(points: SeriesPoint[]): number {
  const distances: [number, number][] = [];
  points.forEach(({ first_at, last_at, count }, index) => {
    const before = points[index - 1];
    if (before) distances.push([Date.parse(first_at) - Date.parse(before.last_at), 1]);
    if (count > 1) distances.push([(Date.parse(last_at) - Date.parse(first_at)) / (count - 1), count - 1]);
  });
  return gapOfDistances(distances);
}

// Rounded to about a hundredth of what the readings differ by.
export function meanOf({ min, max, mean }: SeriesPoint): number {
  return min === max ? min : Number(mean.toFixed(Math.min(20, Math.max(0, 2 - Math.floor(Math.log10(max - min))))));
}

// From the lowest value to the highest, so that small changes of a large value are visible.
export function rangeOf(values: number[]): [number, number] {
  const [low, high] = [Math.min(...values), Math.max(...values)];
  return low < high ? [low, high] : [Math.ceil(low) - 1, Math.floor(high) + 1];
}
