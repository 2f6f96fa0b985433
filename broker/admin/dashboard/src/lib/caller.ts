// What the signed-in token may do. The node says it (/whoami), so the page has no table of roles of its own.
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Caller } from "./api_types";
import type { ApiRequest } from "./requests";

export const CallerContext = createContext<Caller | null>(null);

export function allows(caller: Caller | null, request: ApiRequest): boolean {
  return caller?.allowed.includes(request.replace(" ", " /api/v1/")) ?? false;
}

// True for a tenant's own token. It is told nothing about nodes, listeners and definitions.
export const useIsCustomer = () => Boolean(useContext(CallerContext)?.tenant);

export function useAllowed(request: ApiRequest): boolean {
  return allows(useContext(CallerContext), request);
}
