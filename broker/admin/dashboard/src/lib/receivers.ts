// What would become of a message for those who subscribe to it. Pure.
import type { Receiver } from "./api_types";

const BEST_FIRST = ["deliver", "queue", "drop"] as const;

// A shared group counts once, as its best placed member, because only one member gets the message.
export function countReceivers(receivers: Receiver[]): Record<Receiver["would"], number> {
  const counts = { deliver: 0, queue: 0, drop: 0 };
  const groups = new Set<string>();
  for (const would of BEST_FIRST) {
    for (const { share, filter } of receivers.filter((each) => each.would === would)) {
      const group = JSON.stringify([share, filter]);
      if (!groups.has(group)) counts[would] += 1;
      if (share) groups.add(group);
    }
  }
  return counts;
}
