// Requests to the admin API of the node that served the page.
//
// The bearer token is in sessionStorage: it ends with the tab. An answer 401 tells onUnauthorized(), which shows the form for it.

export class ApiError extends Error {
  constructor(
    readonly status: number, // 0: no answer at all
    message: string,
    readonly body: Record<string, unknown> = {},
  ) {
    super(message);
  }
}

type Parameters = Record<string, string | number | boolean | null | undefined>;

const TOKEN = "skeinmq.token";
export const PROVIDER = "skeinmq.provider"; // for single sign-on, as the last 401 named it
const READ_PATIENCE_MS = 10_000;
const CHANGE_PATIENCE_MS = 120_000; // an import hashes passwords, and generated passwords are sent only once

let unauthorized: (why: string) => void = () => {};

export function onUnauthorized(tell: (why: string) => void): void {
  unauthorized = tell;
}

export function token(): string {
  return sessionStorage.getItem(TOKEN) ?? "";
}

export function setToken(value: string): void {
  if (value) sessionStorage.setItem(TOKEN, value);
  else sessionStorage.removeItem(TOKEN);
}

// Empty parameters are left out.
export function pathOf(path: string, parameters: Parameters = {}): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parameters)) {
    if (value !== undefined && value !== null && value !== "") query.set(name, String(value));
  }
  const text = query.toString();
  return `/api/v1/${path}${text ? `?${text}` : ""}`;
}

// A name as one segment of a path. Browsers remove "." and "..", however they are encoded, so the API takes them after %00.
export function segment(name: string): string {
  return name === "." || name === ".." ? `%00${name}` : encodeURIComponent(name);
}

async function errorOf(response: Response): Promise<ApiError> {
  try {
    const body = (await response.json()) as Record<string, unknown>;
    if (typeof body.error === "string") return new ApiError(response.status, body.error, body);
  } catch {
    // No JSON: the status has to do.
  }
  return new ApiError(response.status, `the node answers ${response.status}`);
}

export async function ask<T>(
  path: string,
  // revision: the change is refused if the object has another one by now.
  options: { method?: string; parameters?: Parameters; body?: unknown; signal?: AbortSignal; revision?: number } = {},
): Promise<T> {
  const headers: Record<string, string> = {};
  const shown = token();
  if (shown) headers.Authorization = `Bearer ${shown}`;
  if (options.body !== undefined) headers["Content-Type"] = "application/json";
  if (options.revision !== undefined) headers["If-Match"] = `"${options.revision}"`;
  const timeout = AbortSignal.timeout(options.method ? CHANGE_PATIENCE_MS : READ_PATIENCE_MS);
  const stop = new AbortController();
  const abort = () => stop.abort();
  timeout.addEventListener("abort", abort);
  options.signal?.addEventListener("abort", abort);
  let response: Response;
  try {
    response = await fetch(pathOf(path, options.parameters), {
      method: options.method ?? "GET",
      headers,
      body: options.body === undefined ? undefined : JSON.stringify(options.body),
      signal: stop.signal,
      cache: "no-store",
      credentials: "omit",
    });
  } catch {
    if (options.signal?.aborted) throw new ApiError(0, "given up");
    throw new ApiError(0, "the node does not answer");
  }
  if (response.ok) {
    const text = await response.text();
    return (text ? JSON.parse(text) : {}) as T;
  }
  const error = await errorOf(response);
  if (options.signal?.aborted) throw new ApiError(0, "given up");
  if (response.status !== 401) throw error;
  if (error.body.oidc) sessionStorage.setItem(PROVIDER, JSON.stringify(error.body.oidc));
  else sessionStorage.removeItem(PROVIDER);
  unauthorized(shown ? `The node says: ${error.message}` : "");
  throw error;
}

// What was done, and the nodes that have not confirmed it yet.
export function doneText(text: string, answer: { silent_nodes?: string[] }): string {
  return answer.silent_nodes?.length ? `${text} Not confirmed yet by ${answer.silent_nodes.join(", ")}.` : text;
}

// For people: why something did not work.
export function explainError(error: unknown): string {
  if (!(error instanceof ApiError)) return error instanceof Error ? error.message : String(error);
  if (error.status === 403) return `Your token does not allow this: ${error.message}.`;
  if (error.status === 412) return "Somebody else has changed it meanwhile. Close this, look at it, and try again.";
  if (error.status === 404) return `Not found: ${error.message}.`;
  const text = error.message;
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}
