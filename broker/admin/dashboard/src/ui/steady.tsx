// Keeps a list that gains live rows still while the operator aims at it.
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

const AIMING_MS = 3_000; // after the last move; a pointer that only rests there must not hide new rows

interface Props<T> {
  rows: T;
  held?: boolean; // also without a pointer
  children: (rows: T) => ComponentChildren;
}

export function Steady<T>({ rows, held, children }: Props<T>) {
  const [aiming, setAiming] = useState(false);
  const shown = useRef(rows);
  const timer = useRef(0);
  if (!aiming && !held) shown.current = rows;
  useEffect(() => () => clearTimeout(timer.current), []);
  const move = () => {
    setAiming(true);
    clearTimeout(timer.current);
    timer.current = window.setTimeout(() => setAiming(false), AIMING_MS);
  };
  return <div onPointerMove={move} onPointerLeave={() => setAiming(false)}>{children(shown.current)}</div>;
}
