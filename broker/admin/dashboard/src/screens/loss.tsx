// Lost messages by reason, apart from the messages that had no subscriber.
import type { Overview } from "../lib/api_types";
import { count, plural } from "../lib/format";
import type { Sample } from "../lib/history";
import { total } from "../lib/rates";
import { lossReason } from "../lib/reasons";
import { hashOf } from "../lib/route";
import { WINDOW_MS } from "../lib/scale";
import { Table, type Column } from "../ui/table";

type Loss = Sample["losses"][number];

// The largest first.
function sumByReason(losses: Loss[]): Loss[] {
  const sums = new Map<string, number>();
  for (const [reason, many] of losses) sums.set(reason, (sums.get(reason) ?? 0) + many);
  return [...sums].sort((a, b) => b[1] - a[1]);
}

export function recentLosses(samples: Sample[]): Loss[] {
  const since = (samples.at(-1)?.time ?? 0) - WINDOW_MS;
  return sumByReason(samples.filter((sample) => sample.time > since).flatMap((sample) => sample.losses));
}

export function LossNotice({ losses }: { losses: Loss[] }) {
  if (losses.length === 0) return null;
  return (
    <div class="notice notice-bad" role="status">
      Messages were lost in the last 3 minutes. {losses.map(([reason, many]) => `${lossReason(reason)} (${count(many)} lost). `)}
      <a href={hashOf("problems", null, { tenant: "", kind: "dropped" })}>Which clients?</a>
    </div>
  );
}

const COLUMNS: Column<Loss>[] = [
  { title: "Cause", class: "words", cell: ([reason]) => lossReason(reason) },
  { title: "Reason in the metrics", wide: true, class: "mono", cell: ([reason]) => reason },
  { title: "Messages", number: true, cell: ([, many]) => count(many) },
];

export function LossTotals({ overview }: { overview: Overview }) {
  const losses = sumByReason(overview.nodes.flatMap((node) => Object.entries(node.lost_by_reason)));
  return (
    <>
      <h2>Lost since the nodes started</h2>
      {losses.length > 0 && <Table label="Lost messages" columns={COLUMNS} rows={losses} keyOf={([reason]) => reason} />}
      <p class="quiet">
        {losses.length === 0 && "No message was lost. "}
        {plural(total(overview, "no_subscriber_total"), "message")} had no subscriber, which does not count as loss.
      </p>
    </>
  );
}
