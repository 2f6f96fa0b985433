// Streams: their size, their readers, their messages, replays and erasure.
import { useState } from "preact/hooks";
import { ask } from "../lib/api";
import type { Stream } from "../lib/api_types";
import { PUT_DEFINITION } from "../lib/definitions";
import { ago, bytes, count, duration, moment, percent, plural } from "../lib/format";
import { usePoll, useSettled } from "../lib/poll";
import { hashOf } from "../lib/route";
import { FormButton } from "../ui/form_dialog";
import { Empty, Facts, Field, Loading, Pill, Problem, Silent, Title } from "../ui/parts";
import { Below, NameLink, Table, type Column } from "../ui/table";
import { DeleteDefinition } from "./definition_dialog";
import { StreamForm } from "./definition_forms";
import { useStored } from "./definitions";
import { EraseButton } from "./stream_erasure";
import { StreamPast } from "./stream_past";
import { Readers } from "./stream_readers";
import { ReplayButton, Replays } from "./stream_replays";

const useStreams = () => usePoll("streams", (signal) => ask("GET streams", { signal }), 2_000);

const isDeclared = (stream: Stream) => stream.from.length > 0;

function State({ stream }: { stream: Stream }) {
  if (!isDeclared(stream)) return <Pill tone="warn">not declared</Pill>;
  return stream.owner ? <Pill tone="good">recording</Pill> : <Pill tone="bad">unavailable</Pill>;
}

const topicsOf = (stream: Stream) => stream.from.map((filter) => <p key={filter} class="mono break">{filter}</p>);
const sizeOf = (stream: Stream) => bytes(stream.bytes) + (isDeclared(stream) ? ` of ${bytes(stream.max_bytes)}` : "");

const COLUMNS: Column<Stream>[] = [
  { title: "Name", head: true, cell: (row) => <NameLink href={hashOf("streams", row.name)} name={row.name} /> },
  { title: "Messages on", class: "words", cell: topicsOf },
  { title: "State", cell: (row) => <State stream={row} /> },
  { title: "Messages", number: true, cell: (row) => count(row.messages) },
  { title: "Size", number: true, cell: sizeOf },
  { title: "Oldest", number: true, cell: (row) => ago(row.oldest_at) },
  { title: "Readers", number: true, cell: (row) => count(row.readers) },
  { title: "Lag", number: true, cell: (row) => count(row.readers ? row.lag : null) },
];

export function StreamsScreen() {
  const { data, error, refresh } = useStreams();
  const streams = data?.streams;
  const form = (close: () => void) => <StreamForm close={close} saved={refresh} />;
  return (
    <>
      <Title aside={<FormButton needs={PUT_DEFINITION} label="New stream" primary form={form} />}>Streams</Title>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {streams?.length === 0 && <Empty>No stream is declared. A stream keeps the past messages of some topics.</Empty>}
      {!!streams?.length && <Table cards label="Streams" columns={COLUMNS} rows={streams} keyOf={(row) => row.name} />}
    </>
  );
}

function Actions({ stream, changed, erased }: { stream: Stream; changed: () => void; erased: () => void }) {
  const { stored, refresh } = useStored("streams", stream.name);
  const leftover = { kind: "streams", name: stream.name, owner: null, revision: null } as const;
  const deletable = isDeclared(stream) ? stored : leftover;
  const form = (close: () => void) => <StreamForm stored={stored} close={close} saved={refresh} />;
  return (
    <div class="row">
      {isDeclared(stream) && !!stream.messages && <ReplayButton stream={stream} done={changed} />}
      {stored && <FormButton needs={PUT_DEFINITION} label="Edit" form={form} />}
      {!!stream.messages && <EraseButton stream={stream} done={erased} />}
      {deletable && <DeleteDefinition stored={deletable} done={() => location.assign(hashOf("streams"))} />}
    </div>
  );
}

function Figures({ stream }: { stream: Stream }) {
  const full = isDeclared(stream) && stream.bytes !== null && `${percent(stream.bytes / stream.max_bytes)} full`;
  const lag = <>{plural(stream.lag ?? 0, "message")}<Below>of the slowest reader, counting all topics</Below></>;
  return (
    <section class="panel" aria-label="Figures">
      <Facts
        rows={[
          ["State", <State key="state" stream={stream} />],
          ["Messages on", isDeclared(stream) ? topicsOf(stream) : "–"],
          ["Messages", count(stream.messages)],
          ["Size", <>{sizeOf(stream)}<Below>{full}</Below></>],
          ["Oldest message", <>{moment(stream.oldest_at)}<Below>{stream.oldest_at && ago(stream.oldest_at)}</Below></>],
          ["Max age", stream.max_age_seconds ? duration(stream.max_age_seconds) : "none"],
          ["Readers", <>{count(stream.readers)}<Below>connected clients, and replays</Below></>],
          ["Lag", stream.readers ? lag : "–"],
          ["Stored on", stream.owner ?? "–"],
          ["Tenant", stream.tenant ?? "–"],
        ]}
      />
    </section>
  );
}

function Messages({ stream }: { stream: Stream }) {
  const [typed, setTyped] = useState("");
  const filter = useSettled(typed);
  return (
    <section class="stack past" aria-label="Messages">
      <h2>Messages</h2>
      <StreamPast stream={stream} filter={filter}>
        <Field id="past-filter" label="Topic filter" value={typed} onInput={setTyped} mono placeholder="#" />
      </StreamPast>
    </section>
  );
}

export function StreamScreen({ name }: { name: string }) {
  const { data, error, refresh } = useStreams();
  const stream = data?.streams.find((each) => each.name === name);
  const [erasures, setErasures] = useState(0); // each makes the list of messages begin anew
  const erased = () => {
    setErasures(erasures + 1);
    refresh();
  };
  return (
    <>
      <a class="back" href={hashOf("streams")}>All streams</a>
      <Title aside={stream && <Actions stream={stream} changed={refresh} erased={erased} />}><span class="mono break">{name}</span></Title>
      <Problem error={error} />
      <Silent nodes={data?.silent_nodes} />
      {!data && !error && <Loading />}
      {data && !stream && <Empty>There is no stream of this name.</Empty>}
      {stream && (
        <>
          {!isDeclared(stream) && (
            <p class="notice notice-warn">This stream takes no new messages. It keeps the others until it is declared again or deleted.</p>
          )}
          <Figures stream={stream} />
          {!!stream.readers && <Readers name={name} />}
          <Replays stream={stream} changed={refresh} />
          {stream.owner && <Messages key={erasures} stream={stream} />}
        </>
      )}
    </>
  );
}
