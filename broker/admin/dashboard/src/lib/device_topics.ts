// Which topics belong to a device, by its client id and user name. Pure.

const isLevel = (name: string | null | undefined): name is string => !!name && !/[/+#]|^\$/.test(name);

// "fleet/sensor-1/telemetry" -> "fleet/+/telemetry"
export function forAllDevices(topic: string, names: (string | null | undefined)[]): string {
  return topic.split("/").map((level) => (level !== "" && names.includes(level) ? "+" : level)).join("/");
}

// The topics that have one of the names as one of their first three levels.
export function filtersOfDevice(names: (string | null | undefined)[]): string[] {
  return [...new Set(names.filter(isLevel))].flatMap((name) => [`${name}/#`, `+/${name}/#`, `+/+/${name}/#`]);
}

// The parts of a stream's filters that may be a device's own: one of its names stands for a wildcard, or at one of the first two levels
// below a #. prefix: of its tenant's topics.
export function filtersInStream(from: string[], names: (string | null | undefined)[], prefix = ""): string[] {
  const fixed = prefix.split("/").slice(0, -1);
  const guesses = from.flatMap((filter) => {
    const whole = filter.split("/");
    if (fixed.some((level, at) => at < whole.length && ![level, "+", "#"].includes(whole[at] ?? ""))) return [];
    const levels = whole.length > fixed.length ? whole.slice(fixed.length) : whole.slice(-1).filter((level) => level === "#");
    return names.filter(isLevel).flatMap((name) => levels.flatMap((level, at) => {
      const own = level === "#" ? [`${name}/#`, `+/${name}/#`] : [name].filter(() => level === "+" || level === name);
      return own.map((part) => prefix + [...levels.slice(0, at), part, ...levels.slice(at + 1)].join("/"));
    }));
  });
  return [...new Set(guesses)];
}

// A topic on which a device with these subscriptions gets a command. It is empty unless one of them has a name of the device.
export function commandTopic(filters: string[], names: (string | null | undefined)[]): string {
  const own = filters.filter((filter) => forAllDevices(filter, names) !== filter);
  return own.find((filter) => !/[+#]/.test(filter)) ?? own[0]?.replace(/[+#].*/, "") ?? "";
}
