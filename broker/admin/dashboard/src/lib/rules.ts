// Access rules as the text that the API takes back: YAML as in acl.yaml, one rule a line. Pure.
import type { Rule } from "./api_types";

function valueText(value: unknown, plain: boolean): string {
  if (!Array.isArray(value)) return JSON.stringify(value);
  return `[${value.map((each) => (plain ? String(each) : JSON.stringify(each))).join(", ")}]`;
}

export function ruleText(rule: Rule): string {
  const fields = Object.entries(rule).map(([key, value]) => `${key}: ${valueText(value, key === "allow" || key === "deny")}`);
  return `{${fields.join(", ")}}`;
}

export function rulesText(rules: Rule[]): string {
  return rules.length === 0 ? "" : `rules:\n${rules.map((rule) => `  - ${ruleText(rule)}\n`).join("")}`;
}

// For a request. An empty text area means no rules.
export function rulesOfText(text: string): string | Rule[] {
  return text.trim() === "" ? [] : text;
}

export const EXAMPLE_RULES = 'rules:\n  - {allow: [publish, subscribe], topics: ["devices/%u/#"]}\n';
