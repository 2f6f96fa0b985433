// The metrics of decoded Sparkplug messages, with the names that a birth gives their aliases. Pure.
import type { DecodedPayload } from "./api_types";
import { parseExactly } from "./payload";

const TOPIC = /^(.*\/)?(spBv1\.0\/[^/]+\/[ND])(?:BIRTH|DATA|CMD)(\/[^/]+(?:\/[^/]+)?)$/;
const INTEGER = /^(U?)Int(\d+)$/;

export interface Metric {
  name: string | null;
  alias: number | string | null;
  type: string | null;
  value: unknown;
  number: number | string | null;
}

interface Message {
  time: string | null;
  decoded?: DecodedPayload;
}

export interface Birth {
  time: string;
  metrics: Metric[];
}

export const labelOf = (metric: Metric) => metric.name ?? `alias ${metric.alias}`;

// Where the rule of the manual retains the birth for this topic. Null if it is none of Sparkplug's.
export function birthTopicOf(topic: string): string | null {
  const [whole, prefix = "", before, after] = TOPIC.exec(topic) ?? [];
  return whole && !topic.startsWith("$") ? `$sparkplug/certificates/${prefix}${before}BIRTH${after}` : null;
}

// A data message may lack the type, without which the decoder knows neither an integer's width nor whether it has a sign.
function described(metric: Metric, known: Metric | undefined): Metric {
  if (!known) return metric;
  const [, unsigned, bits] = (metric.type === null ? INTEGER.exec(known.type ?? "") : null) ?? [];
  const digits = String(metric.number);
  const whole = bits && /^-?\d+$/.test(digits) ? String((unsigned ? BigInt.asUintN : BigInt.asIntN)(Number(bits), BigInt(digits))) : null;
  const named = { ...metric, name: metric.name ?? known.name, type: metric.type ?? known.type };
  return whole === null ? named : { ...named, value: whole, number: whole };
}

// Null unless a Sparkplug format has decoded the message. A later birth may have other aliases, so it names nothing.
export function metricsOf({ time, decoded }: Message, birth?: Birth): Metric[] | null {
  if (!decoded?.json?.startsWith('{"group":')) return null;
  const { event, metrics } = parseExactly(decoded.json) as { event?: unknown; metrics?: unknown };
  if (typeof event !== "string" || !Array.isArray(metrics) || !metrics.every((each) => each?.historical !== undefined)) return null;
  const defined = birth && time && birth.time <= time ? birth.metrics : [];
  const byAlias = new Map(defined.map((each) => [each.alias, each]));
  const byName = new Map(defined.map((each) => [each.name, each]));
  return (metrics as Metric[]).map((each) => described(each, each.alias === null ? byName.get(each.name) : byAlias.get(each.alias)));
}
