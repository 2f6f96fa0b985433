// The part of a stream's past that is shown, and how zooming and paging move it. Pure.

// ms: its length; null: all that the stream has. until: its end by the node's clock; null: it follows the present.
export interface Period {
  ms: number | null;
  until: number | null;
}

export const DAY_MS = 86_400_000;
export const SHORTEST_MS = 1_000;

export const PERIODS: [ms: number | null, name: string][] = [
  [300_000, "Last 5 minutes"], [3_600_000, "Last hour"], [6 * 3_600_000, "Last 6 hours"], [DAY_MS, "Last day"], [7 * DAY_MS, "Last week"],
  [null, "All"],
];

export const isoOf = (time: number) => new Date(time).toISOString();

// For the API. The browser's clock may be wrong, so the node works out a period that ends now.
export function parametersOf({ ms, until }: Period): { since: string; until?: string } {
  if (ms === null) return { since: "earliest" };
  return until === null ? { since: `${ms}ms` } : { since: isoOf(until - ms), until: isoOf(until) };
}

// A period that reaches `now` follows the present again.
export function periodBetween(since: number, until: number, now: number): Period {
  return { ms: Math.max(SHORTEST_MS, Math.round(until - since)), until: until >= now ? null : Math.round(until) };
}

// by: in lengths of the period.
export function shifted(since: number, until: number, by: number, now: number): Period {
  return periodBetween(since + by * (until - since), until + by * (until - since), now);
}

// Around its middle. A period that ends now keeps its end.
export function zoomed(since: number, until: number, factor: number, now: number): Period {
  const ms = (until - since) * factor;
  const end = until >= now ? now : (since + until + ms) / 2;
  return periodBetween(end - ms, end, now);
}
