// Where the axis of a chart ends. Pure.

// A round number of the largest unit that fits, not below what is drawn, and not far above.
export function ceiling(values: (number | null)[], base: 1000 | 1024 = 1000): number {
  const highest = Math.max(0, ...values.filter((value): value is number => value !== null));
  if (highest <= 0) return 1;
  const unit = base === 1024 && highest >= 1 ? 1024 ** Math.floor(Math.log(highest) / Math.log(1024)) : 1;
  const power = 10 ** Math.floor(Math.log10(highest / unit));
  const factor = [1, 1.5, 2, 2.5, 3, 4, 5, 6, 8].find((each) => highest / unit <= each * power) ?? 10;
  return factor * power * unit;
}

export const WINDOW_MS = 180_000; // what a chart shows
export const GAP_MS = 10_000; // nobody knows what was in between

// The time that a chart shows, and the distance of samples that leaves a gap in a line.
export interface Span {
  name: string;
  ms: number;
  gapMs: number;
  end?: number; // the time at the right edge; default: that of the newest sample
}

export const LIVE_SPAN: Span = { name: "3 min", ms: WINDOW_MS, gapMs: GAP_MS };
export const SPANS: Span[] = [LIVE_SPAN, { name: "1 h", ms: 3_600_000, gapMs: 150_000 }, { name: "24 h", ms: 86_400_000, gapMs: 150_000 }];

// From 0, the left edge, to 1, the right one; less than 0: too old.
export function positionOf(times: number[], index: number, span = LIVE_SPAN): number {
  return 1 - ((span.end ?? times[times.length - 1] ?? 0) - (times[index] ?? 0)) / span.ms;
}

// Indices of values that are joined by a line.
export function runs(values: (number | null)[], times: number[], span = LIVE_SPAN): number[][] {
  const found: number[][] = [];
  let before: number | null = null;
  values.forEach((value, index) => {
    if (value === null || positionOf(times, index, span) < 0) {
      before = null;
      return;
    }
    if (before !== null && (times[index] ?? 0) - before <= span.gapMs) found[found.length - 1]?.push(index);
    else found.push([index]);
    before = times[index] ?? 0;
  });
  return found;
}

const REACH = 0.04; // of the width: what a finger can aim at

// The sample that is closest to a position, unless none is near it.
export function nearest(times: number[], position: number, span = LIVE_SPAN): number | null {
  let best: number | null = null;
  let distance = Math.max(span.gapMs / span.ms, REACH);
  times.forEach((_, index) => {
    const away = Math.abs(positionOf(times, index, span) - position);
    if (away < distance) [best, distance] = [index, away];
  });
  return best;
}
