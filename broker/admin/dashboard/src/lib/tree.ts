// Topics as a tree of their levels. Pure.

export interface Branch<T> {
  level: string;
  topic: string; // to here
  leaf: T | null;
  leaves: T[]; // all in it, at any depth
  branches: Branch<T>[];
}

export function treeOf<T extends { topic: string }>(items: T[]): Branch<T> {
  const root: Branch<T> = { level: "", topic: "", leaf: null, leaves: [], branches: [] };
  const index = new Map<string, Branch<T>>();
  for (const item of items) {
    let branch = root;
    branch.leaves.push(item);
    let topic = "";
    for (const [depth, level] of item.topic.split("/").entries()) {
      topic = depth === 0 ? level : `${topic}/${level}`;
      const key = `${depth} ${topic}`; // "a" and "/a" differ by depth alone at times
      let next = index.get(key);
      if (!next) {
        next = { level, topic, leaf: null, leaves: [], branches: [] };
        index.set(key, next);
        branch.branches.push(next);
      }
      next.leaves.push(item);
      branch = next;
    }
    branch.leaf = item;
  }
  return root;
}
