// A device's past: its messages in the streams, as a plot and as a list.
import { useState } from "preact/hooks";
import { ApiError, ask } from "../lib/api";
import type { Stream } from "../lib/api_types";
import { useIsCustomer } from "../lib/caller";
import { filtersInStream } from "../lib/device_topics";
import { usePoll } from "../lib/poll";
import { hashOf } from "../lib/route";
import { useTenant } from "../lib/tenant_scope";
import { Choice, Empty, Problem } from "../ui/parts";
import { StreamPast } from "./stream_past";

// names: as the device knows them. prefix: of its tenant's topics. It shows nothing while no stream is declared.
export function History({ names, prefix }: { names: string[]; prefix: string }) {
  const tenant = useTenant();
  const customer = useIsCustomer();
  const [chosen, setChosen] = useState("");
  // The device's name can stand at several levels, so each guess is tried.
  const { data, error } = usePoll(`streams of ${prefix} ${names.join(" ")}`, async (signal) => {
    const { streams } = await ask("GET streams", { signal });
    const found: { key: string; stream: Stream; filter: string }[] = [];
    for (const stream of streams.filter((each) => each.owner)) {
      for (const filter of filtersInStream(stream.from, names, prefix)) {
        const parameters = { name: stream.name, filter, limit: 1, newest_first: true };
        const { messages } = await ask("GET streams/{name}/messages", { parameters, signal });
        if (messages.length > 0) found.push({ key: `${stream.name} ${filter}`, stream, filter });
      }
    }
    return streams.length > 0 ? found : null;
  }, 15_000);
  const forbidden = error instanceof ApiError && error.status === 403;
  if (!data && (!error || forbidden)) return null;
  const shown = data?.find((each) => each.key === chosen) ?? data?.[0];
  return (
    <section class="stack past" aria-label="History">
      <div class="row row-apart">
        <h2>History</h2>
        {shown && !customer && <a class="small" href={hashOf("streams", shown.stream.name)}>Stream {shown.stream.name}</a>}
      </div>
      <Problem error={error} />
      {data && !shown && <Empty>No stream has a topic with its client id or user name in the place of a wildcard.</Empty>}
      {data && shown && (
        <StreamPast stream={shown.stream} filter={shown.filter}>
          <Choice
            id="past-filter" label="Topics" value={shown.key} onInput={setChosen}
            options={data.map((each) => [each.key, `${tenant.ownTopic(each.filter)} in ${each.stream.name}`])}
          />
        </StreamPast>
      )}
    </section>
  );
}
