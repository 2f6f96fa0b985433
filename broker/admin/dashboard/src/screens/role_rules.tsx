// The access rules of a role as a form. A rule keeps the conditions that the form has no field for.
import type { Rule } from "../lib/api_types";
import { ruleText } from "../lib/rules";
import { Check, Choice, TextArea } from "../ui/parts";

type Action = NonNullable<Rule["allow"]>[number];

const ACTIONS: Action[] = ["publish", "subscribe", "retain", "will", "share", "receive", "all", "history"];
const EFFECTS: ["allow" | "deny", string][] = [["allow", "Allow"], ["deny", "Deny"]];

export const FIRST_RULE: Rule = { allow: ["publish", "subscribe"], topics: ["devices/%u/#"] };

// For a request. Throws for a rule whose filters were all removed, since such a rule would be about every topic.
export function rulesOfForm(rules: Rule[]): Rule[] {
  return rules.map((rule, index) => {
    const topics = rule.topics?.map((topic) => topic.trim() && topic).filter(Boolean);
    if (topics?.length === 0) throw new Error(`Rule ${index + 1} needs a topic filter. # stands for all topics.`);
    if ((rule.allow ?? rule.deny)?.length === 0) throw new Error(`Rule ${index + 1} needs an action.`);
    return topics ? { ...rule, topics } : rule;
  });
}

interface RuleProps {
  rule: Rule;
  index: number;
  change: (rule: Rule) => void;
  raise: () => void;
  remove: () => void;
}

function RuleFields({ rule, index, change, raise, remove }: RuleProps) {
  const { allow, deny, topics, ...conditions } = rule;
  const effect = deny ? "deny" : "allow";
  const actions = deny ?? allow ?? [];
  const set = (key: "allow" | "deny", chosen: Action[]) => change({ [key]: chosen, ...(topics && { topics }), ...conditions });
  const toggle = (action: Action) => (on: boolean) =>
    set(effect, ACTIONS.filter((each) => (each === action ? on : actions.includes(each))));
  return (
    <fieldset class="access-rule">
      <legend>Rule {index + 1}</legend>
      <div class="row row-apart row-bottom">
        <Choice id={`effect-${index}`} label="Effect" value={effect} onInput={(key) => set(key, actions)} options={EFFECTS} />
        <div class="row">
          {index > 0 && <button type="button" class="button button-small" onClick={raise}>Move up</button>}
          <button type="button" class="button button-small" onClick={remove}>Remove</button>
        </div>
      </div>
      <div class="row">
        {ACTIONS.map((action) => <Check key={action} label={action} checked={actions.includes(action)} onInput={toggle(action)} />)}
      </div>
      <TextArea
        id={`topics-${index}`} label="Topic filters, one a line" value={topics?.join("\n") ?? ""} rows={3}
        placeholder={topics ? "" : "all topics"} onInput={(text) => change({ ...rule, topics: text.split("\n") })}
      />
      {Object.keys(conditions).length > 0 && <p class="quiet small mono break">Only if {ruleText(conditions)}</p>}
    </fieldset>
  );
}

export function RuleList({ rules, change }: { rules: Rule[]; change: (rules: Rule[]) => void }) {
  const replace = (from: number, to: number, ...by: Rule[]) => change([...rules.slice(0, from), ...by, ...rules.slice(to)]);
  return (
    <>
      {rules.map((rule, index) => (
        <RuleFields
          key={index} rule={rule} index={index} change={(changed) => replace(index, index + 1, changed)}
          raise={() => replace(index - 1, index + 1, rule, ...rules.slice(index - 1, index))} remove={() => replace(index, index + 1)}
        />
      ))}
    </>
  );
}
