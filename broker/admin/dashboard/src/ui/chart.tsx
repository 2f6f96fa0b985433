// Lines over time, as SVG: a large one with axis and a value under the pointer, and a small one for tiles.
import { useState } from "preact/hooks";
import { duration } from "../lib/format";
import { ceiling, nearest, positionOf, runs, LIVE_SPAN, type Span } from "../lib/scale";

export interface Series {
  name: string;
  tone: 1 | 2 | 3 | 4; // a colour of the style sheet
  values: (number | null)[]; // null: a gap
  band?: [low: number, high: number][]; // of values that stand for several readings
}

const WIDTH = 600;
const HEIGHT = 160;
const TOP = 8;
const LEAST_DRAG = 0.01; // of the width; less is a click

interface Area {
  width: number;
  height: number;
  from: number; // the upper edge
  top: number; // the value there
  bottom?: number; // the value at the lower edge
}

// The pieces between gaps, newest at the right edge.
function pieces(values: (number | null)[], times: number[], { width, height, from, top, bottom = 0 }: Area, span = LIVE_SPAN) {
  return runs(values, times, span).map((run) =>
    run.map((index): [number, number] => [
      positionOf(times, index, span) * width,
      from + (height - from) * (1 - ((values[index] ?? 0) - bottom) / (top - bottom)),
    ]),
  );
}

const path = (points: [number, number][]) =>
  points.map(([x, y], index) => `${index ? "L" : "M"}${x.toFixed(1)} ${y.toFixed(1)}`).join("") +
  (points.length === 1 ? "h0.1" : "");

// Between gaps, the band of a series, or else the area below the first one.
function Shapes({ series: { values, band, tone }, times, area, span }: { series: Series; times: number[]; area: Area; span: Span }) {
  const [lows, highs] = ([0, 1] as const).map((edge) => pieces(band?.map((each) => each[edge]) ?? [], times, area, span));
  return (
    <>
      {pieces(values, times, area, span).map((points, piece) => (
        <g key={piece} class={`tone-${tone}`}>
          {band && <path class="band" d={`${path([...highs?.[piece] ?? [], ...lows?.[piece]?.reverse() ?? []])}Z`} />}
          {!band && tone === 1 && points.length > 1 && (
            <path class="area" d={`${path(points)}L${points[points.length - 1]?.[0]} ${HEIGHT}L${points[0]?.[0]} ${HEIGHT}Z`} />
          )}
          <path class={points.length > 1 ? "line" : "line lone"} d={path(points)} />
        </g>
      ))}
    </>
  );
}

function Legend({ series, index, format }: Pick<ChartProps, "series" | "format"> & { index: number }) {
  return (
    <span class="legend">
      {series.map(({ name, tone, values, band }) => {
        const [low, high] = band?.[index] ?? [];
        return (
          <span key={name} class={`legend-item tone-${tone}`}>
            <i aria-hidden="true" />
            {name} <b>{format(values[index])}</b>{low !== high && ` ${format(low)} to ${format(high)}`}
          </span>
        );
      })}
    </span>
  );
}

function positionOfPointer(event: PointerEvent): number {
  const box = (event.currentTarget as Element).getBoundingClientRect();
  return Math.min(1, Math.max(0, (event.clientX - box.left) / box.width));
}

// Follows a drag with the mouse, as two positions. A finger that moves reads values instead.
function useDrag(done?: (from: number, to: number) => void) {
  const [drag, setDrag] = useState<[number, number] | null>(null);
  return {
    drag,
    begin(event: PointerEvent) {
      if (!done || event.pointerType === "touch" || event.button !== 0) return;
      (event.currentTarget as Element).setPointerCapture(event.pointerId);
      setDrag([positionOfPointer(event), positionOfPointer(event)]);
    },
    follow: (event: PointerEvent) => drag && setDrag([drag[0], positionOfPointer(event)]),
    end(event: PointerEvent) {
      const ends = [drag?.[0] ?? NaN, positionOfPointer(event)];
      setDrag(null);
      if (event.type === "pointerup" && Math.max(...ends) - Math.min(...ends) >= LEAST_DRAG) done?.(Math.min(...ends), Math.max(...ends));
    },
  };
}

interface ChartProps {
  title: string;
  series: Series[];
  format: (value: number | null | undefined) => string;
  times: number[];
  base?: 1000 | 1024; // of the unit's prefixes
  span: Span;
  range?: [number, number]; // of the axis; without it, from 0 to a round number
  clock?: (time: number) => string; // labels the time axis if the last value is not of now
  select?: (since: number, until: number) => void; // the mouse has been dragged over these times
}

export function Chart({ title, series, format, times, base, span, range, clock, select }: ChartProps) {
  const [under, setUnder] = useState<number | null>(null);
  const drawn = series.flatMap((each) => each.values.filter((_, at) => positionOf(times, at, span) >= 0));
  const [bottom, top] = range ?? [0, ceiling(drawn, base)];
  const area = { width: WIDTH, height: HEIGHT, from: TOP, top, bottom };
  const last = times.length - 1;
  const index = under === null ? last : Math.min(under, last);
  const timeAt = (position: number) => (span.end ?? times[last] ?? 0) - (1 - position) * span.ms;
  const { drag, begin, follow, end } = useDrag(select && ((from, to) => select(timeAt(from), timeAt(to))));
  const move = (event: PointerEvent) => {
    setUnder(nearest(times, positionOfPointer(event), span));
    (event.type === "pointerdown" ? begin : follow)(event);
  };
  // A finger leaves when it is lifted, and only then uncovers the value.
  const leave = (event: PointerEvent) => {
    if (event.pointerType !== "touch") setUnder(null);
  };
  const ago = Math.round(((times[last] ?? 0) - (times[index] ?? 0)) / 1000);
  const now = series.map((each) => `${each.name} ${format(each.values[last])}`).join(", ");
  const cursor = positionOf(times, index, span) * WIDTH;
  return (
    <figure class="chart panel">
      <figcaption>
        <span class="chart-title">{title}</span>
        <Legend series={series} index={index} format={format} />
      </figcaption>
      <div class="plot">
        <svg
          viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" role="img" aria-label={`${title}: ${now}`}
          onPointerDown={move} onPointerMove={move} onPointerLeave={leave} onPointerUp={end} onPointerCancel={end}
        >
          {[0, 0.5, 1].map((part) => (
            <line key={part} class="grid" x1="0" x2={WIDTH} y1={TOP + (HEIGHT - TOP) * part} y2={TOP + (HEIGHT - TOP) * part} />
          ))}
          {series.map((each) => <Shapes key={each.name} series={each} times={times} area={area} span={span} />)}
          {drag && <rect class="selection" x={Math.min(...drag) * WIDTH} width={Math.abs(drag[1] - drag[0]) * WIDTH} height={HEIGHT} />}
          {under !== null && <line class="cursor" x1={cursor} x2={cursor} y1="0" y2={HEIGHT} />}
        </svg>
        <span class="axis axis-top" aria-hidden="true">{format(top)}</span>
        <span class="axis axis-bottom" aria-hidden="true">{range ? format(bottom) : 0}</span>
      </div>
      <div class="chart-foot" aria-hidden="true">
        <span>{clock?.(timeAt(0)) ?? `${span.name} ago`}</span>
        <span>{clock?.(under === null ? timeAt(1) : times[index] ?? 0) ?? (under === null ? "now" : `${duration(ago)} ago`)}</span>
      </div>
    </figure>
  );
}

export function Spark({ values, times, tone = 1 }: { values: (number | null)[]; times: number[]; tone?: Series["tone"] }) {
  const area = { width: 120, height: 27, from: 2, top: 1.2 * Math.max(...values.map((value) => value ?? 0)) || 1 };
  return (
    <svg class={`spark tone-${tone}`} viewBox="0 0 120 28" preserveAspectRatio="none" aria-hidden="true">
      {pieces(values, times, area).map((points, piece) => <path key={piece} class="line" d={path(points)} />)}
    </svg>
  );
}
