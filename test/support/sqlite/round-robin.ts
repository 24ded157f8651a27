import { type Client, createClient } from "@libsql/client";

/** A libSQL client that sends each request to the next of the current URLs. */
export function roundRobin(
  urls: () => readonly string[],
  headers: Record<string, string> = {},
): Client {
  let turn = 0;
  const send = async (request: Request): Promise<Response> => {
    turn += 1;
    const url = urls()[turn % urls().length] + new URL(request.url).pathname;
    return fetch(url, { method: "POST", headers, body: await request.text() });
  };
  return createClient({ url: urls()[0] as string, fetch: send, concurrency: 1_000 });
}
