// How long a poll pauses, and when its data counts as old. Pure.

const MAX_PAUSE_MS = 5_000;
const GRACE_MS = 3_000; // that an answer may be late

export interface Freshness {
  answeredAt: number; // milliseconds since 1970
  everyMs: number;
  failed: boolean; // the last request
}

// A request that is slow twice in a row is repeated less often, to spare the node.
export function pauseAfter(tookMs: number, tookBeforeMs: number, everyMs: number): number {
  return Math.max(everyMs, Math.min(10 * Math.min(tookMs, tookBeforeMs), MAX_PAUSE_MS));
}

// The age of the oldest data that should have been refreshed by now. Returns null if all data is current.
export function overdue(polls: Freshness[], now: number): { seconds: number; failed: boolean } | null {
  const late = polls.filter((poll) => poll.failed || now - poll.answeredAt > poll.everyMs + GRACE_MS);
  if (late.length === 0) return null;
  return { seconds: (now - Math.min(...late.map((poll) => poll.answeredAt))) / 1000, failed: late.some((poll) => poll.failed) };
}
