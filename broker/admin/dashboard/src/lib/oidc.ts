// Single sign-on: the authorization code flow with PKCE, as a public client. All state is in sessionStorage, and none at the node.
//
// Only requests renew the token. A tab in the background asks nothing, so the provider's idle timeout applies to it.
import * as oauth from "oauth4webapi";
import { ApiError, ask, PROVIDER, setToken } from "./api";
import type { SignIn as Provider } from "./api_types";
import { Stored } from "./place";

type Parties = { client: Provider; server: oauth.AuthorizationServer };
type Flow = Parties & Record<"verifier" | "state" | "nonce" | "hash", string>;
type Session = Parties & { idToken: string; refreshToken: string; renewAt: number };

const FLOW = new Stored("flow");
const SESSION = new Stored("session");
const ASK_WHO = new Stored("ask_who"); // set: the provider's session is not wanted for the next sign-in
const PATIENCE_MS = 10_000;
const REVOKE_PATIENCE_MS = 3_000;
const RETRY_MS = 10_000;
const RENEW_AFTER = 0.75; // of a token's lifetime
const MAX_URL_LENGTH = 4_000; // servers refuse request lines from 4,096 bytes on

const here = () => location.origin + location.pathname;
const usesIdToken = (client: Provider) => client.audience === client.client_id;
// The node allows an issuer without https only on the loopback.
const optionsOf = ({ issuer }: Provider, patience = PATIENCE_MS) => ({
  [oauth.allowInsecureRequests]: issuer.startsWith("http:"), signal: AbortSignal.timeout(patience),
});

export const provider = () => JSON.parse(PROVIDER.get() || "null") as Provider | null;
const sessionOf = (text: string) => JSON.parse(text || "null") as Session | null;

function urlOf(endpoint: string | undefined, parameters: Record<string, string>): string {
  const url = new URL(endpoint ?? "");
  for (const [name, value] of Object.entries(parameters)) if (value) url.searchParams.set(name, value);
  return url.href;
}

function causeOf(error: unknown, { server }: Parties): string {
  if (error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError) {
    return (error.error_description ?? error.error).replace(/\.$/, "");
  }
  const { name, message } = error as Error;
  const silent = name === "TypeError" || name === "TimeoutError";
  return silent ? `${server.token_endpoint} does not answer, or does not allow the origin ${location.origin} (${message})` : message;
}

// In milliseconds, by the token's own times: the browser's clock may be wrong.
function lifetimeOf(token: string, answer: oauth.TokenEndpointResponse): number {
  const parts = token.split(".");
  if (parts.length !== 3 || !token.startsWith("ey")) {
    throw new Error("the provider's access token is no JWT; register admin.oidc.audience there, or set it to the client_id");
  }
  const { exp, iat } = JSON.parse(atob((parts[1] ?? "").replaceAll("-", "+").replaceAll("_", "/"))) as { exp?: number; iat?: number };
  // Entra ID dates iat back, so expires_in may be the shorter one.
  return 1000 * Math.min(exp && iat ? exp - iat : Infinity, answer.expires_in ?? 3600);
}

// A provider may leave out the tokens that it has not replaced.
function adopt(old: Omit<Session, "renewAt">, answer: oauth.TokenEndpointResponse): void {
  const token = usesIdToken(old.client) ? answer.id_token : answer.access_token;
  if (!token) throw new Error("the provider has sent no ID token");
  const renewAt = Date.now() + RENEW_AFTER * lifetimeOf(token, answer);
  const session = { ...old, idToken: answer.id_token ?? old.idToken, refreshToken: answer.refresh_token ?? old.refreshToken, renewAt };
  SESSION.set(JSON.stringify(session satisfies Session));
  setToken(token);
}

export async function beginSignOn(): Promise<void> {
  const client = provider();
  if (!client || !isSecureContext) throw new Error("single sign-on needs https");
  const issuer = new URL(client.issuer);
  const server = await oauth.processDiscoveryResponse(issuer, await oauth.discoveryRequest(issuer, optionsOf(client)));
  const [verifier, state, nonce] = [oauth.generateRandomCodeVerifier(), oauth.generateRandomState(), oauth.generateRandomNonce()];
  FLOW.set(JSON.stringify({ verifier, state, nonce, hash: location.hash, client, server } satisfies Flow));
  location.assign(urlOf(server.authorization_endpoint, {
    client_id: client.client_id, scope: client.scope, state, nonce, redirect_uri: here(), response_type: "code",
    code_challenge: await oauth.calculatePKCECodeChallenge(verifier), code_challenge_method: "S256",
    audience: usesIdToken(client) ? "" : client.audience, // Auth0 needs it for a JWT, and refuses one that is no API
    prompt: ASK_WHO.get() && "login",
  }));
}

async function redeem({ server, client, state, verifier, nonce }: Flow, answer: URLSearchParams): Promise<void> {
  const code = oauth.validateAuthResponse(server, client, answer, state);
  const sent = await oauth.authorizationCodeGrantRequest(server, client, oauth.None(), code, here(), verifier, optionsOf(client));
  const tokens = await oauth.processAuthorizationCodeResponse(server, client, sent, { expectedNonce: nonce });
  adopt({ server, client, idToken: "", refreshToken: "" }, tokens);
  ASK_WHO.set("");
}

// Completes the flow if the provider has sent the browser back. Returns why it has failed, or null.
export async function finishSignOn(): Promise<string | null> {
  const flow = JSON.parse(FLOW.take() || "null") as Flow | null;
  const answer = new URLSearchParams(location.search);
  if (!flow || !answer.has("state")) return null;
  history.replaceState(null, "", here() + flow.hash);
  try {
    await redeem(flow, answer);
    await ask("GET whoami", {});
  } catch (error) {
    if (error instanceof ApiError && error.status === 503) return null; // the node is fetching a new key
    if (error instanceof ApiError && error.status === 403) ASK_WHO.set("yes"); // another account may have a role
    setToken("");
    forgetSignOn();
    return `Single sign-on has failed: ${causeOf(error, flow)}`;
  }
  return null;
}

async function refresh(session: Session): Promise<string> {
  const { server, client, refreshToken } = session;
  const waiting = JSON.stringify({ ...session, renewAt: Date.now() + RETRY_MS });
  SESSION.set(waiting);
  try {
    const sent = await oauth.refreshTokenGrantRequest(server, client, oauth.None(), refreshToken, optionsOf(client));
    const tokens = await oauth.processRefreshTokenResponse(server, client, sent);
    if (SESSION.get() === waiting) adopt(session, tokens); // or the operator has signed out meanwhile
    return "";
  } catch (error) {
    return `The token cannot be renewed: ${causeOf(error, session)}. `;
  }
}

// One at a time: a provider may end the session if a refresh token is used twice.
let refreshing: Promise<string> | null = null;

export async function renewToken(expired: boolean): Promise<string> {
  const session = sessionOf(SESSION.get());
  if (!session) return "";
  if (!session.refreshToken) return "The provider gave no refresh token; admin.oidc.scope may need offline_access. ";
  if (expired || Date.now() >= session.renewAt) refreshing ??= refresh(session).finally(() => (refreshing = null));
  return refreshing ?? "";
}

// For a token that does not come from the provider.
export function forgetSignOn(): void {
  SESSION.set("");
}

function logoutUrlOf({ server, client, idToken }: Session): string {
  // Amazon Cognito reads logout_uri instead of the standard's parameter. Providers ignore the one that they do not know.
  const parameters = { client_id: client.client_id, post_logout_redirect_uri: here(), logout_uri: here() };
  const hinted = urlOf(server.end_session_endpoint, { ...parameters, id_token_hint: idToken });
  return hinted.length <= MAX_URL_LENGTH ? hinted : urlOf(server.end_session_endpoint, parameters);
}

// Revokes the refresh token, and ends the provider's session, as far as the provider offers these.
export async function endSignOn(): Promise<void> {
  const session = sessionOf(SESSION.take());
  if (!session) return;
  const { server, client, refreshToken } = session;
  ASK_WHO.set("yes"); // the provider's session may outlast this
  if (refreshToken && server.revocation_endpoint) {
    const options = { ...optionsOf(client, REVOKE_PATIENCE_MS), additionalParameters: { token_type_hint: "refresh_token" } };
    await oauth.revocationRequest(server, client, oauth.None(), refreshToken, options).catch((error: unknown) => {
      console.warn(`the refresh token was not revoked: ${String(error)}`);
    });
  }
  if (server.end_session_endpoint) location.assign(logoutUrlOf(session));
}
