// Requests that the compiler must refuse. Only tsc reads this file; it fails where an expected error is missing.
import { ask } from "../../../broker/admin/dashboard/src/lib/api";

const renamed = { prefix: "a", most: 5 };

export const wrong = [
  // @ts-expect-error: no such path
  () => ask("GET client", {}),
  // @ts-expect-error: no such method
  () => ask("PUT clients", {}),
  // @ts-expect-error: the path's parameter is missing
  () => ask("GET users/{name}", {}),
  // @ts-expect-error: a required query parameter is missing
  () => ask("GET retained", { parameters: { limit: 1 } }),
  // @ts-expect-error: an unknown parameter in a variable
  () => ask("GET users", { parameters: renamed }),
  // @ts-expect-error: an unknown parameter in a spread
  () => ask("GET users", { parameters: { ...renamed, limit: 1 } }),
  // @ts-expect-error: the request has no parameters
  () => ask("GET bans", { parameters: renamed }),
  // @ts-expect-error: a parameter of another type
  () => ask("GET users", { parameters: { limit: "1" } }),
  // @ts-expect-error: the body is missing
  () => ask("POST publish", {}),
  // @ts-expect-error: an unknown field in the body
  () => ask("POST publish", { body: { topic: "a", ...renamed } }),
  // @ts-expect-error: the request has no body
  () => ask("GET users", { body: {} }),
  // @ts-expect-error: an unknown field of the answer
  async () => (await ask("GET users", {})).rows,
];
