// One payload, as text, JSON or hexadecimal.
import { useMemo, useState } from "preact/hooks";
import type { DecodedPayload } from "../lib/api_types";
import { bytes } from "../lib/format";
import { asHex, asJson, asText, bestView, changedLines, decodedBytes, type View } from "../lib/payload";

const VIEWS: [View, string][] = [["text", "Text"], ["json", "JSON"], ["hex", "Hex"]];

function textOf(data: Uint8Array, view: View, cut: boolean): string {
  if (view === "hex") return asHex(data);
  if (view === "text") return asText(data, cut) ?? "The payload is not UTF-8 text.";
  return cut ? "Only the beginning of the payload is here. Use the text view." : asJson(data) ?? "The payload is not JSON.";
}

function withChanges(text: string, before: string) {
  const lines = text.split("\n");
  const changed = changedLines(lines, before.split("\n"));
  return lines.map((line, index) => [index > 0 && "\n", changed[index] ? <mark title="Changed">{line}</mark> : line]);
}

interface PayloadProps {
  data: Uint8Array;
  size: number;
  decoded?: DecodedPayload; // the JSON view shows it; the other views show the bytes
  before?: Uint8Array; // the topic's previous payload. The lines that differ from it are marked.
  decodedBefore?: DecodedPayload;
}

export function Payload({ data, size, decoded, before, decodedBefore }: PayloadProps) {
  const cut = size > data.length;
  const [chosen, setChosen] = useState<View | null>(null);
  const view = chosen ?? (decoded?.json ? "json" : bestView(data, cut));
  const shown = useMemo(() => {
    const json = view === "json" ? decodedBytes(decoded) : null;
    const text = textOf(json ?? data, view, cut && !json);
    const earlier = json ? decodedBytes(decodedBefore) : before;
    return earlier ? withChanges(text, textOf(earlier, view, cut && !json)) : text;
  }, [data, decoded, before, decodedBefore, cut, view]);
  return (
    <div class="payload">
      <div class="row">
        <div class="segments" role="group" aria-label="Show the payload as">
          {VIEWS.map(([key, name]) => (
            <button key={key} type="button" aria-pressed={view === key} onClick={() => setChosen(key)}>{name}</button>
          ))}
        </div>
        <span class="quiet">{cut ? `the first ${bytes(data.length)} of ${bytes(size)}` : bytes(size)}</span>
      </div>
      <pre tabIndex={0} aria-label="Payload">{size === 0 && !decoded?.json ? "(empty)" : shown}</pre>
      {decoded?.json && <p class="quiet small">Decoded by the format {decoded.format}{decoded.warning && `; ${decoded.warning}`}.</p>}
      {decoded?.error && <div class="notice notice-warn" role="status">Not decoded: {decoded.error}.</div>}
    </div>
  );
}
