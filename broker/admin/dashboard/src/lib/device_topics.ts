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

// A topic on which a device with these subscriptions gets a command. It is empty unless one of them has a name of the device.
export function commandTopic(filters: string[], names: (string | null | undefined)[]): string {
  const own = filters.filter((filter) => forAllDevices(filter, names) !== filter);
  return own.find((filter) => !/[+#]/.test(filter)) ?? own[0]?.replace(/[+#].*/, "") ?? "";
}
