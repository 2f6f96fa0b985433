// The API's reason codes in words. A code that the page does not know is shown as it is. Pure.
import type { Problem } from "./api_types";

const END_REASONS = new Map(Object.entries({
  client: "The client disconnected",
  closed: "The connection was lost",
  transport_error: "TLS or WebSocket error",
  keep_alive: "Keep alive timed out",
  takeover: "Another connection took the client id",
  protocol_error: "Protocol error",
  not_authorized: "Its credentials or rights ended",
  kicked: "An operator disconnected it",
  banned: "It was banned",
  draining: "A node stopped, or the cluster changed",
  quota: "It exceeded a quota",
  rate: "It exceeded a rate limit",
  node_lost: "Its node failed",
  other: "The broker closed the connection",
  unknown: "The reason is not known",
}));

export const endReason = (code: string): string => END_REASONS.get(code) ?? code;

const LOSS_REASONS = new Map(Object.entries({
  qos0_slow: "A subscriber read too slowly (QoS 0)",
  qos0_job: "No worker could take a QoS 0 job, and its queue has queue_qos0: false",
  queue_full: "A queue reached its limit of messages",
  queue_bytes: "A queue reached its limit of bytes",
  tenant_queue_bytes: "A tenant's queues reached their quota",
  rejected: "A worker answered with an error code",
  user_queue_bytes: "A user's queues reached their quota",
  largest_queue: "The largest queue gave way at the node's quota",
  too_large: "The message was larger than the subscriber accepts",
  session_ended: "A session ended with messages in its queue",
  retained_full: "Not retained: the limit of retained messages was reached",
  disk_full: "Refused: the disk was full",
  total_queue_bytes: "Refused: the node's queues reached their quota",
  queue_refuses: "Refused: a queue was full",
  peer_down: "Refused: another node was offline",
  schedule_full: "Refused: there was no room for a scheduled message",
  outbox_full: "Refused: the outbox for an offline node was full",
  client_memory: "Refused: the memory for clients was used up",
}));

export const lossReason = (code: string): string => LOSS_REASONS.get(code) ?? code;

export const PROBLEM_KINDS = new Map<Problem["kind"], string>([
  ["login_refused", "Login refused"],
  ["takeover", "Takeover"],
  ["closed", "Closed by the broker"],
  ["reconnect_loop", "Reconnect loop"],
  ["subscribe_denied", "Subscription denied"],
  ["publish_denied", "Publish denied"],
  ["stalled", "Not acknowledging"],
  ["dropped", "Messages dropped"],
  ["foreign_prefix", "Unsupported prefix"],
  ["starving", "Gets no jobs"],
  ["throttled", "Throttled"],
  ["check_failed", "Check failed"],
  ["dead_letter", "Dead letters"],
  ["job_failed", "Jobs failed"],
  ["expired", "Messages expired"],
  ["rejecting", "Rejects messages"],
  ["unknown_fields", "Unknown fields"],
  ["queue_filling", "Queue is filling"],
  ["queue_full", "Queue is full"],
]);
