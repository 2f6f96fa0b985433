// Compares MQTT topic filters. Pure.

// Whether some topic matches both. A topic name is a filter, too.
export function overlap(one: string, other: string): boolean {
  const [a, b] = [one.split("/"), other.split("/")];
  for (let at = 0; at < Math.max(a.length, b.length); at += 1) {
    if (a[at] === "#" || b[at] === "#") return true;
    if (a[at] === undefined || b[at] === undefined) return false;
    if (a[at] !== b[at] && a[at] !== "+" && b[at] !== "+") return false;
  }
  return true;
}
