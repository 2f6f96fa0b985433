// The plot of a series: the mean of each step as a line, within a band from its lowest to its highest reading.
import type { StreamSeries } from "../lib/api_types";
import { moment } from "../lib/format";
import { isoOf } from "../lib/period";
import { gapOfPoints, meanOf, rangeOf } from "../lib/plot";
import { Chart } from "./chart";

export function SeriesPlot({ series, zoom }: { series: StreamSeries; zoom: (since: number, until: number) => void }) {
  const { points } = series;
  const [since, until] = [Date.parse(series.since), Date.parse(series.until)];
  const band = points.map(({ min, max }): [number, number] => [min, max]);
  return (
    <Chart
      title={series.field ?? ""} series={[{ name: "", tone: 1, values: points.map(meanOf), band }]} format={String}
      times={points.map((point) => (Date.parse(point.first_at) + Date.parse(point.last_at)) / 2)}
      span={{ name: "", ms: until - since || 1, end: until, gapMs: gapOfPoints(points) + series.step_ms }}
      range={rangeOf(band.flat())} clock={(time) => moment(isoOf(time))} select={zoom}
    />
  );
}
