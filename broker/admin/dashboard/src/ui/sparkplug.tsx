// The metrics of a Sparkplug message as a table, and the retained birth that names them.
import { ask } from "../lib/api";
import type { ShownMessage } from "../lib/live";
import { usePoll } from "../lib/poll";
import { birthTopicOf, labelOf, metricsOf, type Birth, type Metric } from "../lib/sparkplug";
import { Table, type Column } from "./table";

const SHOWN = 200; // metrics; the JSON has all
const BIRTH_MS = 5_000;

const textOf = (value: unknown) => (typeof value === "string" ? value : JSON.stringify(value));
const COLUMNS: Column<Metric>[] = [
  { title: "Metric", head: true, cell: labelOf },
  { title: "Type", cell: (metric) => metric.type },
  { title: "Value", class: "words", cell: (metric) => <span class="mono">{textOf(metric.value)}</span> },
];

// topic: its whole name.
export function useBirth(topic: string): Birth | undefined {
  const filter = birthTopicOf(topic);
  const { data } = usePoll(`birth ${filter}`, async (signal) => {
    const message = filter ? (await ask("GET retained", { parameters: { filter }, signal })).messages[0] : undefined;
    const metrics = message && metricsOf({ time: null, decoded: message.decoded });
    return metrics && message.stored_at ? { time: message.stored_at, metrics } : undefined;
  }, filter ? BIRTH_MS : 0, false);
  return data ?? undefined;
}

export function Metrics({ message, birth }: { message: ShownMessage; birth?: Birth }) {
  const metrics = metricsOf(message, birth)?.slice(0, SHOWN) ?? [];
  if (metrics.length === 0) return null;
  return <Table label="Metrics" columns={COLUMNS} rows={metrics} keyOf={(metric) => String(metrics.indexOf(metric))} />;
}
