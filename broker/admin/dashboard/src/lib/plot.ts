// The numbers in a topic's payloads, as lines over time. Pure.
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

// The distance of readings beyond which the device was silent: three times the usual one. times: the oldest first.
export function gapOf(times: number[]): number {
  const distances = times.slice(1).map((time, index) => time - (times[index] ?? 0)).sort((a, b) => a - b);
  return Math.max(MIN_GAP_MS, 3 * (distances[Math.floor((distances.length - 1) / 2)] ?? 0));
}

// From the lowest value to the highest, so that small changes of a large value are visible.
export function rangeOf(values: number[]): [number, number] {
  const [low, high] = [Math.min(...values), Math.max(...values)];
  return low < high ? [low, high] : [Math.ceil(low) - 1, Math.floor(high) + 1];
}
