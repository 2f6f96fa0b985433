// The small parts that all screens are made of.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { explainError } from "../lib/api";

export function Title({ children, aside }: { children: ComponentChildren; aside?: ComponentChildren }) {
  return (
    <header class="title">
      <h1 id="title" tabIndex={-1}>{children}</h1>
      {aside && <div class="title-aside">{aside}</div>}
    </header>
  );
}

export type Tone = "good" | "warn" | "bad" | "plain";

const TONES: Record<string, Tone> = {
  active: "good", serving: "good", connected: "good", deliver: "good",
  joining: "warn", starting: "warn", draining: "warn", leaving: "warn", drained: "warn", queue: "warn",
  silent: "bad", drop: "bad", refused: "bad",
  running: "good", retrying: "warn", failing: "bad", enabled: "good", disabled: "bad",
};

// A state says itself in words; the colour only helps.
export function Pill({ children, tone }: { children: string; tone?: Tone }) {
  return <span class={`pill pill-${tone ?? TONES[children] ?? "plain"}`}>{children}</span>;
}

export function Problem({ error, hint }: { error: unknown; hint?: string }) {
  if (!error) return null;
  return (
    <div class="notice notice-bad" role="alert">
      {explainError(error)} {hint}
    </div>
  );
}

export function Silent({ nodes }: { nodes?: string[] }) {
  if (!nodes?.length) return null;
  return (
    <div class="notice notice-warn" role="status">
      No answer from {nodes.join(", ")}: {nodes.length === 1 ? "its part is" : "their parts are"} missing here.
    </div>
  );
}

export function Loading() {
  return <p class="quiet" role="status">Loading…</p>;
}

export function Empty({ children }: { children: ComponentChildren }) {
  return <p class="empty">{children}</p>;
}

// Tables may be wider than a phone: what holds them scrolls, with the keyboard too.
export function Scroll({ label, children }: { label: string; children: ComponentChildren }) {
  return (
    <div class="scroll panel" role="region" aria-label={label} tabIndex={0}>
      {children}
    </div>
  );
}

interface FieldProps {
  label: string;
  value: string;
  onInput: (value: string) => void;
  type?: "text" | "password";
  placeholder?: string;
  id: string;
  mono?: boolean;
  required?: boolean;
  autocomplete?: string;
}

// Reports its text without the blanks around it, which a paste often brings. It shows them, so that a blank inside a name can be typed.
// A value that is not edited stays exact. So do passwords, and the text of a `verbatim` field.
export function Field(props: FieldProps & { verbatim?: boolean }) {
  const { label, value, onInput, type = "text", placeholder, id, mono, required, autocomplete = "off", verbatim } = props;
  const [typed, setTyped] = useState(value);
  const meant = (text: string) => (verbatim || type === "password" ? text : text.trim());
  const input = (text: string) => {
    setTyped(text);
    onInput(meant(text));
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input
        id={id} type={type as "text"} value={meant(typed) === value ? typed : value} placeholder={placeholder} class={mono ? "mono" : ""}
        required={required} pattern={required && meant(" ") === "" ? "\\s*\\S[^]*" : "[^]*"}
        autocomplete={autocomplete} spellcheck={false} autocapitalize="off" onInput={(event) => input(event.currentTarget.value)}
      />
    </div>
  );
}

interface ChoiceProps<Key> {
  label: string;
  value: string;
  onInput: (value: Key) => void;
  id: string;
  options: [Key, string][];
}

// Returns `text` if it is the key of an option, such as a value from the address.
export function optionOf<Key extends string>(options: [Key, string][], text: string | undefined): Key | undefined {
  return options.find(([key]) => key === text)?.[0];
}

export function Choice<Key extends string>({ label, value, onInput, id, options }: ChoiceProps<Key>) {
  const choose = (text: string) => {
    const key = optionOf(options, text);
    if (key !== undefined) onInput(key);
  };
  return (
    <div class="field field-narrow">
      <label for={id}>{label}</label>
      <select id={id} value={value} onChange={(event) => choose(event.currentTarget.value)}>
        {options.map(([key, text]) => <option key={key} value={key}>{text}</option>)}
      </select>
    </div>
  );
}

export function Check({ label, checked, onInput }: { label: string; checked: boolean; onInput: (checked: boolean) => void }) {
  return (
    <label class="check">
      <input type="checkbox" checked={checked} onChange={(event) => onInput(event.currentTarget.checked)} /> {label}
    </label>
  );
}

export function TextArea({ label, value, onInput, id, placeholder, rows = 4 }: FieldProps & { rows?: number }) {
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <textarea
        id={id} class="mono" rows={rows} value={value} placeholder={placeholder} spellcheck={false}
        onInput={(event) => onInput(event.currentTarget.value)}
      />
    </div>
  );
}

// One of a few views.
export function Segments({ label, names, chosen, choose }: {
  label: string; names: string[]; chosen: string; choose: (name: string) => void;
}) {
  return (
    <div class="segments" role="group" aria-label={label}>
      {names.map((name) => <button key={name} type="button" aria-pressed={name === chosen} onClick={() => choose(name)}>{name}</button>)}
    </div>
  );
}

export function Facts({ rows }: { rows: [string, ComponentChildren][] }) {
  return (
    <dl class="facts">
      {rows.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}
