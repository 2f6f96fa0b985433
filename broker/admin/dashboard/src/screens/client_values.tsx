// A device's last values: the retained messages whose topics have its name.
import { ask } from "../lib/api";
import type { RetainedMessage } from "../lib/api_types";
import { filtersOfDevice } from "../lib/device_topics";
import { ago } from "../lib/format";
import { previewOf } from "../lib/payload";
import { usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import { filled, type Filled } from "../lib/stored_messages";
import { OwnTopic } from "../ui/own_names";
import { Empty, Loading, Problem } from "../ui/parts";
import { Table, type Column } from "../ui/table";

const SHOWN = 20;

const COLUMNS: Column<Filled<RetainedMessage>>[] = [
  {
    title: "Topic", head: true,
    cell: (row) => <a class="mono break" href={hashOf("retained", null, { filter: row.topic })}><OwnTopic name={row.topic} /></a>,
  },
  { title: "Value", class: "words", cell: (row) => <span class="mono break">{previewOf(row)}</span> },
  { title: "Stored", class: "nowrap", cell: (row) => ago(row.stored_at) },
];

// names: as the device knows them. prefix: of its tenant's topics.
export function LastValues({ id, names, prefix }: { id: string; names: string[]; prefix: string }) {
  const filters = filtersOfDevice(names).map((filter) => prefix + filter);
  const { data, error } = usePoll(`values ${filters.join(" ")}`, async (signal) => {
    const found = new Map<string, Filled<RetainedMessage>>();
    for (const filter of filters) {
      const { messages } = await ask("GET retained", { parameters: { filter, limit: SHOWN + 1 }, signal });
      for (const message of messages.map(filled)) found.set(message.topic, message);
    }
    return [...found.values()];
  }, 5_000);
  return (
    <>
      <h2>Last values</h2>
      {!data && (error ? <Problem error={error} /> : <Loading />)}
      {data?.length === 0 && <Empty>No retained topic has its client id or user name in the first three levels.</Empty>}
      {!!data?.length && <Table cards label="Last values" columns={COLUMNS} rows={data.slice(0, SHOWN)} keyOf={(row) => row.topic} />}
      <p class="small">
        {!!data && data.length > SHOWN && `These are the first ${SHOWN}. `}
        <a href={hashOf("retained", null, { client: id })}>Search for all that it has retained</a>
      </p>
    </>
  );
}
