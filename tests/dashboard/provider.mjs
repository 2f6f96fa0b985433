// The OpenID provider `oidc-provider` on the loopback. Any name signs in, and is in the group of the same name.
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const require = createRequire(join(process.env.DASHBOARD_TEST_MODULES, "package.json"));
const { default: OidcProvider } = await import(pathToFileURL(require.resolve("oidc-provider")));

export const AUDIENCE = "urn:skeinmq:admin";
const claimsOf = (name) => ({ email: `${name}@example.com`, groups: [name] });

export class Provider {
  seconds = 600; // of the next access token
  handle = (_, response) => response.writeHead(503).end();
  // Its built-in pages name a web font, which the policy keeps the browser from fetching.
  server = createServer((request, response) => this.handle(request, response.setHeader("Content-Security-Policy", "style-src 'none'")));

  async listen() {
    await new Promise((resolve) => this.server.listen(0, "127.0.0.1", resolve));
    this.issuer = `http://127.0.0.1:${this.server.address().port}`;
  }

  // Each call replaces the signing key.
  serve(page) {
    const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" });
    this.handle = new OidcProvider(this.issuer, {
      clients: [{ client_id: "dashboard", token_endpoint_auth_method: "none", redirect_uris: [page], post_logout_redirect_uris: [page] }],
      jwks: { keys: [{ ...key, kid: randomUUID() }] },
      cookies: { keys: [randomUUID()] },
      pkce: { required: () => true },
      claims: { email: ["email"], profile: ["groups"] },
      clientBasedCORS: (_, origin) => origin === new URL(page).origin,
      findAccount: (_, name) => ({ accountId: name, claims: () => ({ sub: name, ...claimsOf(name) }) }),
      extraTokenClaims: (_, token) => claimsOf(token.accountId),
      ttl: { AccessToken: () => this.seconds, IdToken: 600, Interaction: 600, Session: 600, Grant: 600 },
      features: {
        resourceIndicators: {
          defaultResource: () => AUDIENCE,
          useGrantedResource: () => true,
          getResourceServerInfo: () => ({ scope: "", accessTokenFormat: "jwt" }),
        },
      },
    }).callback();
  }

  stop() {
    this.server.close();
    this.server.closeAllConnections();
  }
}
