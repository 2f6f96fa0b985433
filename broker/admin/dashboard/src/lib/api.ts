// Requests to the admin API of the node that served the page.
//
// The bearer token is in sessionStorage: it ends with the tab. An answer 401 tells onUnauthorized(), which shows the form for it.
import type { Error as Refusal } from "./api_types";
import { ROOT, Stored } from "./place";
import type { AnswerOf, ApiRequest, BodyOf, ParametersOf, PartsOf } from "./requests";
import { sentences } from "./sentences";

export class ApiError extends Error {
  constructor(
    readonly status: number, // 0: no answer at all
    message: string,
    readonly body?: Refusal,
  ) {
    super(message);
  }
}

// The request may have been carried out: there is no answer, only that of a proxy, or the node says so.
export function isUnconfirmed(error: unknown): boolean {
  if (!(error instanceof ApiError)) return false;
  return error.body ? "unconfirmed" in error.body && error.body.unconfirmed === true : error.status === 0 || error.status >= 500;
}

// revision: the change is refused if the object has another one by now. 0: it must be new. "*": it must exist.
type Options = { signal?: AbortSignal; revision?: number | "*" };

type Sending = Options & { parameters?: unknown; body?: unknown };

// Replaces the token. expired: the node has refused it, so it is due whatever the page's clock says. Returns why it cannot, or "".
type Renew = (expired: boolean) => Promise<string>;

const TOKEN = new Stored("token");
export const PROVIDER = new Stored("provider"); // for single sign-on, as the last 401 named it
const LONG_TOKEN = 4_000; // characters
const READ_PATIENCE_MS = 10_000;
const CHANGE_PATIENCE_MS = 120_000; // an import hashes passwords, and generated passwords are sent only once

let unauthorized: (why: string) => void = () => {};
let renew: Renew = () => Promise.resolve("");

export function onUnauthorized(tell: (why: string) => void): void {
  unauthorized = tell;
}

export function renewTokensWith(how: Renew): void {
  renew = how;
}

export function token(): string {
  return TOKEN.get();
}

export function setToken(value: string): void {
  TOKEN.set(value);
}

// Parameters that the path does not name go into the query, unless they are empty.
export function pathOf(path: string, parameters: object = {}): string {
  const query = new URLSearchParams();
  let filled = path;
  for (const [name, value] of Object.entries(parameters)) {
    if (path.includes(`{${name}}`)) filled = filled.replace(`{${name}}`, segment(String(value)));
    else if (value !== undefined && value !== null && value !== "") query.set(name, String(value));
  }
  const text = query.toString();
  return `${ROOT}api/v1/${filled}${text ? `?${text}` : ""}`;
}

// A name as one segment of a path. Browsers remove "." and "..", however they are encoded, so the API takes them after %00.
export function segment(name: string): string {
  return name === "." || name === ".." ? `%00${name}` : encodeURIComponent(name);
}

async function errorOf(response: Response): Promise<ApiError> {
  try {
    const body: Refusal = await response.json();
    if (typeof body.error === "string") return new ApiError(response.status, body.error, body);
  } catch {
    // No JSON: the status has to do.
  }
  const large = response.status === 431 || response.status === 400; // nginx answers 400
  const size = large && token().length > LONG_TOKEN ? `; a proxy may refuse this token of ${token().length} characters as too long` : "";
  return new ApiError(response.status, `the node answers ${response.status}${size}`);
}

// Every request to the node: with the token, without cookies, and past the cache.
function fetchWith(bearer: string, url: string, init: RequestInit & { headers?: Record<string, string> }): Promise<Response> {
  const headers = { ...(bearer && { Authorization: `Bearer ${bearer}` }), ...init.headers };
  return fetch(url, { ...init, headers, cache: "no-store", credentials: "omit" });
}

async function send<R extends ApiRequest>(request: R, options: Sending, shown: string): Promise<AnswerOf<R>> {
  const [method, path = ""] = request.split(" ");
  const headers: Record<string, string> = {};
  if (options.body !== undefined) headers["Content-Type"] = "application/json";
  if (options.revision !== undefined) headers["If-Match"] = options.revision === "*" ? "*" : `"${options.revision}"`;
  const timeout = AbortSignal.timeout(method === "GET" ? READ_PATIENCE_MS : CHANGE_PATIENCE_MS);
  const stop = new AbortController();
  const abort = () => stop.abort();
  timeout.addEventListener("abort", abort);
  options.signal?.addEventListener("abort", abort);
  let response: Response;
  let text = "";
  try {
    response = await fetchWith(shown, pathOf(path, options.parameters ?? {}), {
      method,
      headers,
      body: options.body === undefined ? undefined : JSON.stringify(options.body),
      signal: stop.signal,
    });
    if (response.ok) text = await response.text();
  } catch {
    if (options.signal?.aborted) throw new ApiError(0, "given up");
    const changes = method !== "GET" && !request.endsWith("/try");
    throw new ApiError(0, `the node does not answer${changes ? "; it may have made the change, so look before you repeat it" : ""}`);
  }
  if (response.ok) return JSON.parse(text || "{}");
  const error = await errorOf(response);
  if (options.signal?.aborted) throw new ApiError(0, "given up");
  throw error;
}

// A request with an expired token has changed nothing, so it is repeated once with the next token.
async function sendWithToken<R extends ApiRequest>(request: R, options: Sending, repeated = false): Promise<AnswerOf<R>> {
  const shown = token();
  void renew(false);
  try {
    return await send(request, options, shown);
  } catch (error) {
    if (!(error instanceof ApiError) || error.status !== 401) throw error;
    const renewable = !repeated && token() === shown && error.message.startsWith("jwt: expired");
    const failure = renewable ? await renew(true) : "";
    if (!repeated && token() && token() !== shown) return sendWithToken(request, options, true);
    PROVIDER.set(error.body?.oidc ? JSON.stringify(error.body.oidc) : "");
    unauthorized(shown && token() ? `${failure}The node says: ${error.message}` : "");
    throw error;
  }
}

// The request decides the types of the parameters, the body and the answer.
export function ask<R extends ApiRequest, Parameters extends ParametersOf<R>, Body extends BodyOf<R>>(
  request: R, options: Options & PartsOf<R, Parameters, Body>,
): Promise<AnswerOf<R>> {
  return sendWithToken(request, options);
}

// Returns the body that `request` declares for an error with this status. Undefined for any other error.
export function bodyOfError<R extends ApiRequest, Status extends number>(_request: R, status: Status, error: unknown) {
  return (error instanceof ApiError && error.status === status ? error.body ?? {} : undefined) as AnswerOf<R, Status> | undefined;
}

// What was done, and the nodes that have not confirmed it yet.
export function doneText(text: string, answer: { silent_nodes?: string[] }): string {
  return answer.silent_nodes?.length ? `${text} Not confirmed yet by ${answer.silent_nodes.join(", ")}.` : text;
}

export const CHANGED_MEANWHILE = "Somebody else has changed it meanwhile. Close this, look at it, and try again.";

// For people: why something did not work.
export function explainError(error: unknown): string {
  if (!(error instanceof ApiError)) return error instanceof Error ? error.message : String(error);
  if (error.status === 403) return sentences(error.message, "Your token does not allow this: ");
  if (error.status === 412) return CHANGED_MEANWHILE;
  return sentences(error.message, error.status === 404 ? "Not found: " : "");
}
