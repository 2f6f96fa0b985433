// Reads what the cluster knows of one client.
import { ask, bodyOfError } from "./api";
import type { ClientDetail, MissingClient } from "./api_types";

export type Reading = (ClientDetail | MissingClient) & { client: ClientDetail | null };

export async function readClient(id: string, signal: AbortSignal): Promise<Reading> {
  const request = "GET clients/{client_id}";
  try {
    const client = await ask(request, { parameters: { client_id: id }, signal });
    return { ...client, client };
  } catch (error) {
    // Without a session, the error has what is known.
    const partial = bodyOfError(request, 503, error);
    const missing = partial?.problems ? partial : bodyOfError(request, 404, error);
    if (missing) return { ...missing, client: null };
    throw error;
  }
}
