// Follows commands by the id of their publish, to their outcomes.
//
// The nodes keep no outcome under that id. They count a publish's receipts while somebody asks, and they remember each client's latest
// outcomes by the id of the queued message. So the tab keeps the counts, and the queued messages that it has seen.
import { ask } from "./api";
import type { CommandOutcome, PendingClient, ReceiptCounts } from "./api_types";
import { Stored } from "./place";

const MAX_COMMANDS = 50;
export const MAX_CLIENTS = 10; // of a command, whose outcomes are looked up

const COMMANDS = new Stored("commands");

type Outcomes = Record<string, number>;

export interface Command {
  id: string;
  topic: string;
  counts: Record<string, Outcomes>; // by node and count
  earlier: Outcomes; // of another publish with this id
  whole: boolean; // the counts have run since before the publish
  messages: { client_id: string; message_id: string; ended?: CommandOutcome }[];
}

const readAll = (): Command[] => JSON.parse(COMMANDS.get() || "[]");

export const findCommand = (id: string) => readAll().find((each) => each.id === id);
export const forgetCommands = () => COMMANDS.set("");

export const commandOfMessage = (messageId: string) =>
  readAll().find((command) => command.messages.some((each) => each.message_id === messageId));

function store(command: Command): void {
  COMMANDS.set(JSON.stringify([...readAll().filter((each) => each.id !== command.id), command].slice(-MAX_COMMANDS)));
}

// Reads the command again, because it may have changed during a request.
function change(id: string, how: (command: Command) => Command): void {
  const command = findCommand(id);
  if (command) store(how(command));
}

const countsOf = ({ nodes }: ReceiptCounts) => Object.fromEntries(nodes.map((each) => [`${each.node} ${each.count_id}`, each.outcomes]));

export function outcomesOf({ counts, earlier }: Pick<Command, "counts" | "earlier">): Outcomes {
  const sum: Outcomes = {};
  for (const [outcome, receipts] of Object.values(counts).flatMap(Object.entries)) sum[outcome] = (sum[outcome] ?? 0) + receipts;
  for (const [outcome, receipts] of Object.entries(earlier)) sum[outcome] = (sum[outcome] ?? 0) - receipts;
  return Object.fromEntries(Object.entries(sum).filter(([, receipts]) => receipts > 0));
}

// Comes before the publish, or the receipt of a connected client would be missed. A count that fails must not hold up the command.
export async function beginCommand(id: string, topic: string): Promise<void> {
  const answer = await ask("GET receipt-counts", { parameters: { id, topic } }).catch(() => null);
  const counts = answer ? countsOf(answer) : {};
  store({ id, topic, counts, earlier: outcomesOf({ counts, earlier: {} }), whole: answer?.silent_nodes.length === 0, messages: [] });
}

// Also begins to follow a command that was sent from elsewhere.
export function noteWaiting(id: string, clients: PendingClient[]): void {
  if (!clients[0]) return;
  const command = findCommand(id) ?? { id, topic: clients[0].topic, counts: {}, earlier: {}, whole: false, messages: [] };
  const added = clients
    .filter(({ topic, message_id }) => topic === command.topic && !command.messages.some((each) => each.message_id === message_id))
    .map(({ client_id, message_id }) => ({ client_id, message_id }));
  store({ ...command, messages: [...command.messages, ...added].slice(0, MAX_CLIENTS) });
}

// A count that is new has begun late: the page was not looked at, or a node has restarted or joined.
export async function countOutcomes({ id, topic }: Command, signal: AbortSignal): Promise<string[]> {
  const answer = await ask("GET receipt-counts", { parameters: { id, topic }, signal });
  const counts = countsOf(answer);
  const goOn = (old: Command) => Object.keys(counts).every((key) => key in old.counts);
  change(id, (old) => ({ ...old, counts: { ...old.counts, ...counts }, whole: old.whole && goOn(old) }));
  return answer.silent_nodes;
}

export function noteOutcomes(id: string, outcomes: CommandOutcome[]): void {
  const endOf = (messageId: string) => outcomes.find((each) => each.id === messageId);
  change(id, (old) => ({ ...old, messages: old.messages.map((each) => ({ ...each, ended: each.ended ?? endOf(each.message_id) })) }));
}
