// The bans that hold now, and what they mean for a client.
import { ask } from "./api";
import type { Ban, Bans, Problem } from "./api_types";
import { useAllowed } from "./caller";
import { usePoll } from "./poll";

// A problem names its cause only in its text.
const BY_BAN = /\(banned\)\.$|\(Banned: (the client id|the user name|banned: the client connects)/;

// It asks nothing unless the bans are `wanted`, and the token may read them.
export function useBans(wanted = true) {
  const asks = useAllowed("GET bans") && wanted;
  return usePoll(`bans ${asks}`, async (signal) => (asks ? ask("GET bans", { signal }) : null), asks ? 2_000 : 0);
}

// Of its id or its user.
export const banOfClient = (bans: Bans | null, clientId: string, username?: string | null): Ban | undefined =>
  bans?.bans.find((each) => each.client_id === clientId || (username && each.user_name === username));

export const isByBan = ({ kind, text }: Problem) => (kind === "login_refused" || kind === "closed") && BY_BAN.test(text);

// The node remembers a refusal for minutes. This leaves out those whose ban has certainly ended.
export function withoutLifted(problems: Problem[], bans: Bans | null, clientId: string, username?: string | null): Problem[] {
  if (!bans || bans.silent_nodes?.length || banOfClient(bans, clientId, username)) return problems;
  const mayHold = ({ text }: Problem) => bans.bans.some((ban) =>
    (text.endsWith("(banned).") ? ban.address !== null : ban.user_name !== null && text.includes(` as user ${ban.user_name} `)));
  return problems.filter((problem) => !isByBan(problem) || mayHold(problem));
}
