// Saving a definition, and showing what a change does.
import { ask, doneText } from "./api";
import type { Definition, DefinitionChanges, DefinitionFields } from "./api_types";
import { plural } from "./format";
import { sentences } from "./sentences";

// Free-form: the node reads them as it reads its configuration.
export type Fields = Record<string, unknown>;

export const listOf = (value: unknown): string[] => [value ?? []].flat().map(String);

export const PUT_DEFINITION = "PUT definitions/{kind}/{name}";

export function outcomeText(text: string, outcome: DefinitionChanges): string {
  const pending = outcome.pending?.length ? [`Not working yet: ${outcome.pending.join(", ")}.`] : [];
  return [doneText(text, outcome), ...pending, ...outcome.warnings.map((warning) => sentences(warning))].join(" ");
}

// A definition as a form has shown or saved it.
export type Revised = Pick<Definition, "kind" | "name" | "owner" | "revision" | "fields">;

// What the operator has agreed to: a change of this owner's definition, and one that loses or redirects its messages.
export interface Override {
  owner?: string;
  force?: true;
}

// Without `stored`, the name must be new. Empty fields are left out, except `key`: an empty one means none.
// `text` says what was done.
export async function saveDefinition(
  kind: Definition["kind"], name: string, fields: Fields, stored: Revised | undefined, override: Override,
) {
  const body = Object.fromEntries(Object.entries(fields).filter(([field, value]) => value !== "" || field === "key")) as DefinitionFields;
  try {
    const outcome = await ask(PUT_DEFINITION, { parameters: { kind, name, ...override }, body, revision: stored?.revision ?? 0 });
    // Without a change, the answer has the revision of all definitions.
    const revision = (outcome.changes.length > 0 ? outcome.revision : stored?.revision) ?? null;
    const saved: Revised = { kind, name, owner: stored?.owner ?? null, revision, fields: body as Revised["fields"] };
    return { text: outcomeText(`Saved ${name}.`, outcome), saved };
  } catch (error) {
    // A place in the request means nothing to somebody who has filled in a form.
    if (error instanceof Error) error.message = error.message.replace(/^body:\d+:\d+: /gm, "");
    throw error;
  }
}

async function readBacklog(kind: Definition["kind"], name: string, signal: AbortSignal): Promise<[number | null | undefined, string][]> {
  if (kind === "connectors") {
    const connector = await ask("GET connectors/{name}", { parameters: { name }, signal });
    return [[connector.queued_messages, "message"], [connector.dead_letters, "dead letter"]];
  }
  if (kind === "queues") {
    const { waiting, assigned, running, dead_letters } = await ask("GET queues/{name}", { parameters: { name }, signal });
    return [[(waiting ?? 0) + (assigned ?? 0) + (running ?? 0), "job"], [dead_letters, "dead letter"]];
  }
  if (kind !== "streams") return [];
  return [[(await ask("GET streams", { signal })).streams.find((each) => each.name === name)?.messages, "message"]];
}

// What a definition holds, such as "3 jobs and 1 dead letter". Empty: nothing.
export async function countBacklog(kind: Definition["kind"], name: string, signal: AbortSignal): Promise<string> {
  return (await readBacklog(kind, name, signal)).flatMap(([many, what]) => (many ? [plural(many, what)] : [])).join(" and ");
}

export type Mark = " " | "-" | "+";

// The lines of both texts. Those that only one of them has are marked.
export function diffLines(before: string | null, after: string | null): [Mark, string][] {
  const [old, wanted] = [before, after].map((text) => text?.trimEnd().split("\n") ?? []) as [string[], string[]];
  const lines: [Mark, string][] = [];
  let next = 0;
  const addUpTo = (end: number) => lines.push(...wanted.slice(next, end).map((line): [Mark, string] => ["+", line]));
  for (const line of old) {
    const kept = wanted.indexOf(line, next);
    if (kept >= 0) {
      addUpTo(kept);
      next = kept + 1;
    }
    lines.push([kept >= 0 ? " " : "-", line]);
  }
  addUpTo(wanted.length);
  return lines;
}
