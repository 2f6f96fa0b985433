// Files that the page hands to the browser. Text from clients must stay text in whatever opens them.
import type { GeneratedPassword } from "./api_types";
import { INVISIBLE } from "./visible";

// Invisible characters are escaped, so that they cannot control a terminal. A JSON parser gets the exact text back.
export function jsonFile(value: unknown): string {
  const escape = (char: string) => char.split("").map((unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`).join("");
  return `${JSON.stringify(value, null, 2).replace(INVISIBLE, escape)}\n`;
}

// A spreadsheet takes no part of such a cell for a formula, whichever separator it expects.
const PLAIN_CELL = /^[\p{L}\p{N}_][\p{L}\p{N}_.:/@+-]*$/u;

// CSV if all cells are plain. Otherwise JSON, because a cell that is changed to be harmless would no longer log in.
export function passwordFile(secrets: GeneratedPassword[]): [extension: string, text: string] {
  if (!secrets.every(({ name, password }) => PLAIN_CELL.test(name) && PLAIN_CELL.test(password))) return ["json", jsonFile(secrets)];
  return ["csv", `name,password\n${secrets.map(({ name, password }) => `${name},${password}\n`).join("")}`];
}

export function download(name: string, content: BlobPart): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000); // some browsers read the file only after a dialog
}
