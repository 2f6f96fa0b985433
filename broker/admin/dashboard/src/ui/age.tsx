// Says how old the screen's data is when refreshes are late, fail or are paused.
import { useEffect, useState } from "preact/hooks";
import { duration, moment } from "../lib/format";
import { overdue } from "../lib/freshness";
import { shownPolls } from "../lib/poll";

export function DataAge() {
  const [old, setOld] = useState<ReturnType<typeof overdue>>(null);
  useEffect(() => {
    const timer = setInterval(() => setOld(document.hidden ? null : overdue([...shownPolls], Date.now())), 500);
    return () => clearInterval(timer);
  }, []);
  return (
    <div class="data-age" role="status">
      {old && (
        <p class={old.failed ? "notice notice-bad" : "notice notice-warn"}>
          {old.failed ? "The last refresh failed." : "Answers are slow."}{" "}
          <span aria-live="off">This data is {duration(old.seconds)} old.</span>
        </p>
      )}
    </div>
  );
}

// since: when the screen was paused; null while it runs.
export function PauseButton({ since, change }: { since: string | null; change: (since: string | null) => void }) {
  return (
    <span class="row">
      {since && <span class="quiet">Paused since {moment(since)}</span>}
      <button type="button" class="button" onClick={() => change(since ? null : new Date().toISOString())}>
        {since ? "Go on" : "Pause"}
      </button>
    </span>
  );
}
