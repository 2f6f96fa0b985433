// Lines over time, as SVG: a large one with axis and a value under the pointer, and a small one for tiles.
import { useState } from "preact/hooks";
import { duration } from "../lib/format";
import { ceiling, nearest, positionOf, runs, LIVE_SPAN, type Span } from "../lib/scale";

export interface Series {
  name: string;
  tone: 1 | 2 | 3 | 4; // a colour of the style sheet
  values: (number | null)[]; // null: a gap
}

const WIDTH = 600;
const HEIGHT = 160;
const TOP = 8;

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

interface ChartProps {
  title: string;
  series: Series[];
  format: (value: number | null | undefined) => string;
  times: number[];
  base?: 1000 | 1024; // of the unit's prefixes
  span: Span;
  range?: [number, number]; // of the axis; without it, from 0 to a round number
  clock?: (time: number) => string; // labels the time axis if the last value is not of now
}

export function Chart({ title, series, format, times, base, span, range, clock }: ChartProps) {
  const [under, setUnder] = useState<number | null>(null);
  const drawn = series.flatMap((each) => each.values.filter((_, at) => positionOf(times, at, span) >= 0));
  const [bottom, top] = range ?? [0, ceiling(drawn, base)];
  const last = times.length - 1;
  const index = under === null ? last : Math.min(under, last);
  const move = (event: PointerEvent) => {
    const box = (event.currentTarget as Element).getBoundingClientRect();
    setUnder(nearest(times, (event.clientX - box.left) / box.width, span));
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
        <span class="legend">
          {series.map((each) => (
            <span key={each.name} class={`legend-item tone-${each.tone}`}>
              <i aria-hidden="true" />
              {each.name} <b>{format(each.values[index])}</b>
            </span>
          ))}
        </span>
      </figcaption>
      <div class="plot">
        <svg
          viewBox={`0 0 ${WIDTH} ${HEIGHT}`} preserveAspectRatio="none" role="img" aria-label={`${title}: ${now}`}
          onPointerDown={move} onPointerMove={move} onPointerLeave={leave}
        >
          {[0, 0.5, 1].map((part) => (
            <line key={part} class="grid" x1="0" x2={WIDTH} y1={TOP + (HEIGHT - TOP) * part} y2={TOP + (HEIGHT - TOP) * part} />
          ))}
          {series.map((each) =>
            pieces(each.values, times, { width: WIDTH, height: HEIGHT, from: TOP, top, bottom }, span).map((points, piece) => (
              <g key={`${each.name}${piece}`} class={`tone-${each.tone}`}>
                {each.tone === 1 && points.length > 1 && (
                  <path class="area" d={`${path(points)}L${points[points.length - 1]?.[0]} ${HEIGHT}L${points[0]?.[0]} ${HEIGHT}Z`} />
                )}
                <path class={points.length > 1 ? "line" : "line lone"} d={path(points)} />
              </g>
            )),
          )}
          {under !== null && <line class="cursor" x1={cursor} x2={cursor} y1="0" y2={HEIGHT} />}
        </svg>
        <span class="axis axis-top" aria-hidden="true">{format(top)}</span>
        <span class="axis axis-bottom" aria-hidden="true">{range ? format(bottom) : 0}</span>
      </div>
      <div class="chart-foot" aria-hidden="true">
        <span>{clock?.(times[0] ?? 0) ?? `${span.name} ago`}</span>
        <span>{clock?.(times[index] ?? 0) ?? (under === null ? "now" : `${duration(ago)} ago`)}</span>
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
