// One payload, as text, JSON or hexadecimal.
import { useMemo, useState } from "preact/hooks";
import { bytes } from "../lib/format";
import { asHex, asJson, asText, bestView, changedLines, type View } from "../lib/payload";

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

// before: the topic's previous payload. The lines that differ from it are marked.
export function Payload({ data, size, before }: { data: Uint8Array; size: number; before?: Uint8Array }) {
  const cut = size > data.length;
  const [chosen, setChosen] = useState<View | null>(null);
  const view = chosen ?? bestView(data, cut);
  const shown = useMemo(() => {
    const text = textOf(data, view, cut);
    return before ? withChanges(text, textOf(before, view, cut)) : text;
  }, [data, before, cut, view]);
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
      <pre tabIndex={0} aria-label="Payload">{size === 0 ? "(empty)" : shown}</pre>
    </div>
  );
}
