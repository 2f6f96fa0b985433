// Single sign-on: the authorization code flow with PKCE, as a public client. All state is in sessionStorage, and none at the node.
import * as oauth from "oauth4webapi";
import { ApiError, ask, PROVIDER, setToken } from "./api";

type Provider = Record<"issuer" | "client_id" | "audience" | "scope", string>;
type Flow = Record<"verifier" | "state" | "nonce" | "hash", string> & { client: Provider; server: oauth.AuthorizationServer };

const FLOW = "skeinmq.flow";
const LOGOUT = "skeinmq.logout"; // the URL that ends the provider's session
const here = () => location.origin + location.pathname;
// The node allows an issuer without https only on the loopback.
const optionsOf = (issuer: string) => ({ [oauth.allowInsecureRequests]: issuer.startsWith("http:"), signal: AbortSignal.timeout(10_000) });

export const provider = () => JSON.parse(sessionStorage.getItem(PROVIDER) ?? "null") as Provider | null;

function take(key: string): string | null {
  const value = sessionStorage.getItem(key);
  sessionStorage.removeItem(key);
  return value;
}

function urlOf(endpoint: string | undefined, parameters: Record<string, string>): string {
  const url = new URL(endpoint ?? "");
  for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
  return url.href;
}

export async function beginSignOn(): Promise<void> {
  const client = provider();
  if (!client || !isSecureContext) throw new Error("single sign-on needs https");
  const { issuer, ...wanted } = client;
  const server = await oauth.processDiscoveryResponse(new URL(issuer), await oauth.discoveryRequest(new URL(issuer), optionsOf(issuer)));
  const [verifier, state, nonce] = [oauth.generateRandomCodeVerifier(), oauth.generateRandomState(), oauth.generateRandomNonce()];
  sessionStorage.setItem(FLOW, JSON.stringify({ verifier, state, nonce, hash: location.hash, client, server } satisfies Flow));
  location.assign(urlOf(server.authorization_endpoint, {
    ...wanted, state, nonce, redirect_uri: here(), response_type: "code",
    code_challenge: await oauth.calculatePKCECodeChallenge(verifier), code_challenge_method: "S256",
  }));
}

async function redeem({ server, client, state, verifier, nonce }: Flow, answer: URLSearchParams): Promise<void> {
  const code = oauth.validateAuthResponse(server, client, answer, state);
  const sent = await oauth.authorizationCodeGrantRequest(server, client, oauth.None(), code, here(), verifier, optionsOf(client.issuer));
  const { access_token, id_token = "" } = await oauth.processAuthorizationCodeResponse(server, client, sent, { expectedNonce: nonce });
  setToken(client.audience === client.client_id ? id_token : access_token);
  const logout = { id_token_hint: id_token, post_logout_redirect_uri: here() };
  if (server.end_session_endpoint) sessionStorage.setItem(LOGOUT, urlOf(server.end_session_endpoint, logout));
}

// Completes the flow if the provider has sent the browser back. Returns why it has failed, or null.
export async function finishSignOn(): Promise<string | null> {
  const flow = JSON.parse(take(FLOW) ?? "null") as Flow | null;
  const answer = new URLSearchParams(location.search);
  if (!flow || !answer.has("state")) return null;
  history.replaceState(null, "", here() + flow.hash);
  try {
    await redeem(flow, answer);
    await ask("whoami");
  } catch (error) {
    if (error instanceof ApiError && error.status === 503) return null; // the node is fetching a new key
    setToken("");
    const said = error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError;
    return `Single sign-on has failed: ${said ? error.error_description ?? error.error : (error as Error).message}`;
  }
  return null;
}

export function endSignOn(): void {
  const url = take(LOGOUT);
  if (url) location.assign(url);
}
