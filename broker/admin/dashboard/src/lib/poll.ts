// Asks again and again while the page is looked at.
//
// A page in the background asks nothing. One question is under way at a time, and a new key gives up the old one.
import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { ApiError } from "./api";
import { pauseAfter, type Freshness } from "./freshness";

export interface Poll<T> {
  data: T | null; // of this key; the last one that came
  error: unknown; // null: the last question was answered
  refresh: () => void;
}

export const EVERY_MS = 1_000;

// The polls whose data is on the screen.
export const shownPolls = new Set<Freshness>();

// everyMs: 0 asks only once. shown: the data is on the screen, so the page says when it is old.
export function usePoll<T>(key: string, ask: (signal: AbortSignal) => Promise<T>, everyMs = EVERY_MS, shown = true): Poll<T> {
  const nothing = { key, data: null, error: null, answeredAt: 0 };
  const [state, setState] = useState<{ key: string; data: T | null; error: unknown; answeredAt: number }>(nothing);
  const [round, setRound] = useState(0);
  const question = useRef(ask);
  question.current = ask;

  useEffect(() => {
    const stop = new AbortController();
    let timer = 0;
    let asking = false;
    let tookBefore = 0;
    const later = (wait: number) => {
      timer = window.setTimeout(turn, wait);
    };
    const turn = async () => {
      if (document.hidden && everyMs > 0) return;
      asking = true;
      const begin = performance.now();
      try {
        const data = await question.current(stop.signal);
        if (!stop.signal.aborted) setState({ key, data, error: null, answeredAt: Date.now() });
      } catch (error) {
        if (stop.signal.aborted) return;
        setState((old) => ({ ...(old.key === key ? old : nothing), error }));
        if (error instanceof ApiError && error.status === 401) return; // the form takes over
      } finally {
        asking = false;
      }
      const took = performance.now() - begin;
      if (!stop.signal.aborted && everyMs > 0) later(pauseAfter(took, tookBefore, everyMs));
      tookBefore = took;
    };
    const seen = () => {
      if (asking || everyMs <= 0) return;
      clearTimeout(timer);
      if (!document.hidden) later(0);
    };
    document.addEventListener("visibilitychange", seen);
    turn();
    return () => {
      stop.abort();
      clearTimeout(timer);
      document.removeEventListener("visibilitychange", seen);
    };
  }, [key, everyMs, round]);

  const { data, error, answeredAt } = state.key === key ? state : nothing;
  useEffect(() => {
    const poll = { answeredAt, everyMs, failed: error !== null };
    if (shown && everyMs > 0 && answeredAt > 0) shownPolls.add(poll);
    return () => void shownPolls.delete(poll);
  }, [answeredAt, error, everyMs, shown]);

  const refresh = useCallback(() => setRound((old) => old + 1), []);
  return { data, error, refresh };
}

// The cursors of a list's pages, up to the one that is shown. Other filters begin at the first page.
export function useCursors(filters: string): [string[], (cursors: string[]) => void] {
  const [state, setState] = useState({ filters, cursors: [] as string[] });
  return [state.filters === filters ? state.cursors : [], (cursors) => setState({ filters, cursors })];
}

// The value as it was when nobody has changed it for a while.
export function useSettled<T>(value: T, milliseconds = 250): T {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), milliseconds);
    return () => clearTimeout(timer);
  }, [value, milliseconds]);
  return settled;
}
