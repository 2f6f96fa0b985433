// Topics as a tree that opens level by level. Only open branches are rendered, so a fleet's topics do not slow the page.
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { plural } from "../lib/format";
import { treeOf, type Branch } from "../lib/tree";

const STEP = 100; // branches of one level that are shown at first, and added by each click

interface Picking<T> {
  picked: string | null;
  pick: (topic: string) => void;
  describe: (item: T) => ComponentChildren; // beside a topic's name
  summarize?: (items: T[]) => ComponentChildren; // beside a branch's name
}

const collator = new Intl.Collator("en", { numeric: true });

function Branches<T>({ branches, depth, ...picking }: { branches: Branch<T>[]; depth: number } & Picking<T>) {
  const [shown, setShown] = useState(STEP);
  const sorted = useMemo(() => [...branches].sort((a, b) => collator.compare(a.level, b.level)), [branches]);
  const opens = branches.length === 1 ? depth < 8 : depth < 2 && branches.length <= 10;
  return (
    <>
      {sorted.slice(0, shown).map((each) => <Twig key={each.level} branch={each} depth={depth} opens={opens} {...picking} />)}
      {sorted.length > shown && (
        <li class="leaf">
          <button type="button" class="link" onClick={() => setShown(shown + STEP)}>Show more of {sorted.length - shown}</button>
        </li>
      )}
    </>
  );
}

function Twig<T>({ branch, depth, opens, ...picking }: { branch: Branch<T>; depth: number; opens: boolean } & Picking<T>) {
  const [open, setOpen] = useState(opens);
  const name = branch.level || "(empty)";
  const leaf = branch.leaf && (
    <li class="leaf">
      <button type="button" class="link mono" aria-pressed={picking.picked === branch.topic} onClick={() => picking.pick(branch.topic)}>
        {name}
      </button>
      {picking.describe(branch.leaf)}
    </li>
  );
  if (branch.branches.length === 0) return leaf;
  return (
    <li>
      <details open={open} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>
          <span class="mono break">{name}</span> <span class="badge">{plural(branch.leaves.length, "topic")}</span>
          {picking.summarize?.(branch.leaves)}
        </summary>
        {open && <ul>{leaf}<Branches branches={branch.branches} depth={depth + 1} {...picking} /></ul>}
      </details>
    </li>
  );
}

export function TopicTree<T extends { topic: string }>({ items, ...picking }: { items: T[] } & Picking<T>) {
  const root = useMemo(() => treeOf(items), [items]);
  return <div class="panel tree"><ul><Branches branches={root.branches} depth={0} {...picking} /></ul></div>;
}

// The topic that is picked: beside the tree, or on a phone in front of it.
export function TopicPanel({ topic, close, children }: { topic: string; close: () => void; children: ComponentChildren }) {
  return (
    <section class="panel detail" aria-label={`Topic ${topic}`}>
      <div class="detail-head">
        <h2 class="mono break">{topic}</h2>
        <button type="button" class="link" onClick={close}>Close</button>
      </div>
      {children}
    </section>
  );
}
