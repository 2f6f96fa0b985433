// What each type of connector does, and its trouble in words. Pure.
import type { Connector } from "./api_types";
import { plural } from "./format";
import { sentences } from "./sentences";

const TROUBLES: Partial<Record<Connector["state"], string>> = {
  retrying: "The connector cannot deliver now, and keeps trying: ",
  failing: "The connector cannot work until this is corrected: ",
};

// The node gives only the status of a web server's answer.
const MEANINGS: Record<string, string> = {
  "HTTP 401": "the server does not accept the credentials",
  "HTTP 403": "the server forbids the request",
  "HTTP 404": "the server knows no such path or database",
};

export const isStuck = (row: Connector) => row.state in TROUBLES;

// Only these bring messages from another system.
export const receives = (row: Connector) => row.type === "mqtt" || row.type === "kafka_consumer";

// The others have no queue.
export const sends = (row: Connector) => row.type !== "kafka_consumer";

// Whether the node can show what would become of one message. A rule has Try SQL instead.
export const hasTrial = ({ type, select }: Connector) => type === "postgres" || type === "http" || (type === "kafka" && Boolean(select));

// A target's error as a sentence that begins with `lead`. A code comes last.
export function errorSentence(error: string, lead = ""): string {
  const cause = error in MEANINGS ? `${MEANINGS[error]} (${error})` : error.replace(/^((?=[A-Z]*\d)[0-9A-Z]{5}): (.*)/, "$2 (SQLSTATE $1)");
  return sentences(cause, lead);
}

// Why the connector is stuck, and how much that holds up. Empty: it is not.
export function troubleOf(row: Connector): string {
  if (!isStuck(row)) return "";
  const waiting = row.queued_messages > 0 ? ` ${plural(row.queued_messages, "message waits", "messages wait")}.` : "";
  return errorSentence(row.last_error ?? "the cause is not known yet", TROUBLES[row.state]) + waiting;
}
