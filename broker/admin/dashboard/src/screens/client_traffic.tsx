// What a connected client has published and received, and its rates while its page is open.
import { useEffect, useState } from "preact/hooks";
import type { Client } from "../lib/api_types";
import { bytes, count, moment, rate } from "../lib/format";
import { SAMPLES } from "../lib/history";
import { rateOf } from "../lib/rates";
import { hashOf } from "../lib/route";
import { LIVE_SPAN } from "../lib/scale";
import { Chart } from "../ui/chart";
import { OwnTopic } from "../ui/own_names";
import { Facts } from "../ui/parts";

interface Counts {
  time: number;
  published?: number;
  received?: number;
}

export function Traffic({ client }: { client: Client }) {
  const [samples, setSamples] = useState<Counts[]>([]);
  useEffect(() => {
    const counts = { time: Date.now(), published: client.messages_in ?? undefined, received: client.messages_out ?? undefined };
    setSamples((old) => [...old, counts].slice(-SAMPLES));
  }, [client]);
  const line = (name: "published" | "received", tone: 1 | 2) => ({
    name, tone, values: samples.map((now, at) => rateOf(samples[at - 1]?.[name], now[name], now.time - (samples[at - 1]?.time ?? 0))),
  });
  const topic = client.last_topic;
  const link = topic ? <a class="mono" href={hashOf("live", null, { filter: topic })}><OwnTopic name={topic} /></a> : "not recorded";
  return (
    <>
      <h2>Traffic of this connection</h2>
      <section class="resources" aria-label="Traffic">
        <div class="panel">
          <Facts
            rows={[
              ["Messages published", count(client.messages_in)],
              ["Messages received", count(client.messages_out)],
              ["Bytes from the client", bytes(client.bytes_in)],
              ["Bytes to the client", bytes(client.bytes_out)],
              ["Last packet", moment(client.last_packet_at)],
              ["Last topic", link],
            ]}
          />
        </div>
        <Chart
          title="Messages" series={[line("published", 1), line("received", 2)]} format={(value) => `${rate(value)}/s`}
          times={samples.map((sample) => sample.time)} span={LIVE_SPAN}
        />
      </section>
    </>
  );
}
