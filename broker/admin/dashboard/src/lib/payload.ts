// Payloads for people: text, JSON or hexadecimal. Pure.
import type { DecodedPayload } from "./api_types";

export type View = "text" | "json" | "hex";

export function decodeBase64(text: string): Uint8Array<ArrayBuffer> {
  const binary = atob(text);
  return Uint8Array.from(binary, (char) => char.charCodeAt(0));
}

// Null when it is no UTF-8. `cut`: the last character may be incomplete.
export function asText(data: Uint8Array, cut = false): string | null {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(data, { stream: cut });
  } catch {
    return null;
  }
}

// A string, an empty object or array, a punctuation mark, or a number or literal.
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:]+/g;
const MAX_INDENT = 20; // levels; without a bound the text would grow with the square of the depth

function indented(json: string): string {
  let depth = 0;
  const newLine = (change: number) => {
    depth += change;
    return `\n${"  ".repeat(Math.min(depth, MAX_INDENT))}`;
  };
  return (json.match(JSON_TOKEN) ?? []).map((token) => {
    if (token === "{" || token === "[") return token + newLine(1);
    if (token === "}" || token === "]") return newLine(-1) + token;
    if (token === ",") return token + newLine(0);
    return token === ":" ? ": " : token;
  }).join("");
}

// Changes only white space: numbers, escapes and keys stay as they were sent. Returns null if the payload is not JSON.
export function asJson(data: Uint8Array): string | null {
  const text = asText(data) ?? "";
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  return indented(text);
}

// Like JSON.parse(), but an integer that a number could not hold becomes a text.
export function parseExactly(json: string): unknown {
  return JSON.parse(json.replace(JSON_TOKEN, (token) => (/^-?\d{16,}$/.test(token) ? `"${token}"` : token)));
}

// The JSON that a format has made of a payload; null if there is none.
export function decodedBytes(decoded?: DecodedPayload): Uint8Array | null {
  return decoded?.json ? new TextEncoder().encode(decoded.json) : null;
}

// For each line, whether it differs from an earlier payload. If lines were added or removed, only unknown lines count.
export function changedLines(lines: string[], before: string[]): boolean[] {
  const known = new Set(before);
  return lines.map((line, index) => (lines.length === before.length ? line !== before[index] : !known.has(line)));
}

const CONTROL = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/;

// What shows the most.
export function bestView(data: Uint8Array, cut = false): View {
  const text = asText(data, cut);
  if (text === null || CONTROL.test(text)) return "hex";
  const first = text.trimStart().charAt(0);
  return !cut && (first === "{" || first === "[") && asJson(data) !== null ? "json" : "text";
}

// 16 bytes a line: offset, bytes, what is printable of them.
export function asHex(data: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < data.length; at += 16) {
    const row = [...data.subarray(at, at + 16)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, "0"));
    const left = hex.slice(0, 8).join(" ").padEnd(23);
    const right = hex.slice(8).join(" ").padEnd(23);
    const shown = row.map((byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".")).join("");
    lines.push(`${at.toString(16).padStart(4, "0")}  ${left}  ${right}  ${shown}`);
  }
  return lines.join("\n");
}

// One line, for a list.
export function preview(data: Uint8Array, cut = false): string {
  if (data.length === 0) return "(empty)";
  if (bestView(data, cut) === "hex") {
    const hex = [...data.subarray(0, 24)].map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    return data.length > 24 ? `${hex} …` : hex;
  }
  const line = (asText(data, cut) ?? "").replace(/\s+/g, " ");
  return line.length > 120 ? `${line.slice(0, 120)}…` : line;
}

// The same of a payload as the API has it.
export function previewOf(message: { payload_base64: string; payload_bytes: number; decoded?: DecodedPayload }): string {
  const json = decodedBytes(message.decoded);
  if (json) return preview(json);
  const data = decodeBase64(message.payload_base64);
  return preview(data, message.payload_bytes > data.length);
}
