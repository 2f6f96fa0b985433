// The node's messages as sentences for the dashboard. The node words them for the command line. Pure.

// Commands that have no page stay as they are.
const REWORDINGS: [RegExp, string][] = [
  [/^line:(\d+):(\d+): /, "line $1, column $2: "],
  [/^select, require: exactly one of them is needed$/, "enter a statement or a condition"],
  [/^(\w+), (\w+): exactly one of them is needed$/, "give either $1 or $2"],
  [/^[a-z]+ '[^']+': (?:select|require): /, "in the SQL, "], // a form has only one definition
  [/^[a-z]+ '[^']+': (\w+): /, "in $1: "],
  [/^([a-z]+[_/.[][^\s:]*): /, "in $1: "], // a name, which must keep its case
  [/^(?:connectors|checks|queues|receipts|stamps|formats|streams)\/\S+ /, "the definition $&"],
  [/(?:; let them drain, or|; name that owner, or|, or|;) use --force$/, ""], // the dialog offers it
  [/--force \(force=true\)/, "a second Withdraw"],
  [/see `skeinmqctl tenants add`/, "add it under Tenants"],
  [/with `skeinmqctl tenants (?:add|delete)`/, "under Tenants"],
  [/with `skeinmqctl roles set`/, "under Roles"],
  [/`skeinmqctl users list --role` shows them/, "Users lists them"],
  [/`skeinmqctl streams list`/, "Streams"],
  [/`skeinmqctl streams delete` removes it/, "delete it under Streams"],
  [/`skeinmqctl queues list`/, "Work queues"],
  [/wait for `skeinmqctl queues resume [^`]*`/, "wait until it is resumed under Definitions"],
  [/`skeinmqctl cluster status`/, "Overview"],
  [/run: skeinmqctl clients delete .*$/, "delete its session."],
  [/run: skeinmqctl (?:queues|connectors) (?:show|dead) .*$/, "open its page."],
];

// For a text that is whole sentences already, such as that of a problem.
export const withPages = (text: string) => REWORDINGS.reduce((made, [found, by]) => made.replace(found, by), text);

// Each line of the message becomes a sentence. lead: goes before the first.
export function sentences(message: string, lead = ""): string {
  return message.trim().split("\n").map((line, index) => {
    const text = (index === 0 ? lead : "") + withPages(line);
    return `${text.charAt(0).toUpperCase()}${text.slice(1)}${/[.?!]$/.test(text) ? "" : "."}`;
  }).join("\n");
}
