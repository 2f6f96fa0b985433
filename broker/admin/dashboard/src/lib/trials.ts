// Where a rule's results go, as far as that is known before it is saved.
import { ask } from "./api";
import type { SqlTrialRequest } from "./api_types";
import { overlap } from "./topic_filters";

export type TrialMessage = Omit<SqlTrialRequest, "select" | "require" | "publish_to">;

// The levels of the topic that a statement begins with, as in SELECT 'alarms/' || level(2) AS topic. Empty if it has none.
export function guessResults(select: string): string {
  const levels = /(?:SELECT|,)\s*'([^'+#$]+)\/[^']*'[^,]*\bAS\s+topic\b/i.exec(select)?.[1];
  return levels ? `${levels}/#` : "";
}

// Returns why the rule's results would be dead letters, or "". It judges the message of the trial, and the statement's text.
export async function doubtResults(select: string, publishTo: string[], message?: TrialMessage): Promise<string> {
  const trial = message && await ask("POST rules/try", { body: { ...message, select, publish_to: publishTo } });
  if (trial?.result === "dead") return `The message on ${message?.topic} would be a dead letter: ${trial.error}.`;
  const guess = guessResults(select);
  if (trial?.rows.length || !guess || publishTo.some((filter) => overlap(filter, guess))) return "";
  return `The statement publishes to ${guess}, which is outside “May publish to”. Such results become dead letters.`;
}
