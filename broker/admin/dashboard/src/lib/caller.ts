// What the signed-in token may do. The node says it (/whoami), so the page has no table of roles of its own.
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Caller } from "./types";

export const CallerContext = createContext<Caller | null>(null);

// request: a method and a path below /api/v1 as docs/openapi.json writes it, such as "DELETE bans".
export function allows(caller: Caller | null, request: string): boolean {
  return caller?.allowed.includes(request.replace(" ", " /api/v1/")) ?? false;
}

export function useAllowed(request: string): boolean {
  return allows(useContext(CallerContext), request);
}
