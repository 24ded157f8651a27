// An HTTP service on an embedded graph: people, their acquaintances, and friend-of-friend
// suggestions.
import { createServer, type IncomingMessage } from "node:http";
import { parseArgs } from "node:util";
import { type ErrorCode, openGraph, ReplicationError } from "nornic-replication";

const { values } = parseArgs({
  options: {
    port: { type: "string", default: "8080" },
    data: { type: "string", default: "./data/people" },
  },
});
const graph = await openGraph({ dataDir: values.data });

const SUGGESTIONS = `
  MATCH (me:Person)-[:KNOWS]-(friend)-[:KNOWS]-(other:Person)
  WHERE elementId(me) = $id AND other <> me AND NOT (me)-[:KNOWS]-(other)
  RETURN elementId(other) AS id, other.name AS name, count(DISTINCT friend) AS friends
  ORDER BY friends DESC, name LIMIT 10`;

type Handler = (ids: readonly string[], request: IncomingMessage) => Promise<unknown>;

const ROUTES: readonly (readonly [method: string, path: RegExp, handle: Handler])[] = [
  ["GET", /^\/people\/([^/]+)$/, async ([id = ""]) => graph.get(id)],
  [
    "PUT",
    /^\/people\/([^/]+)$/,
    async ([id = ""], request) => {
      const { name } = await bodyOf(request);
      if (typeof name !== "string") throw new ReplicationError("INVALID", "name must be a string");
      await graph.put(id, { labels: ["Person"], properties: { name } });
      return { id, name };
    },
  ],
  [
    "PUT",
    /^\/people\/([^/]+)\/knows\/([^/]+)$/,
    async ([from = "", to = ""]) => {
      await graph.putEdge(`${from} knows ${to}`, { from, to, type: "KNOWS" });
      return { from, to };
    },
  ],
  [
    "GET",
    /^\/people\/([^/]+)\/suggestions$/,
    async ([id]) => (await graph.query(SUGGESTIONS, { id })).records,
  ],
];

const STATUS: Partial<Record<ErrorCode, number>> = { INVALID: 400, NOT_FOUND: 404, CONFLICT: 409 };

async function bodyOf(request: IncomingMessage): Promise<{ readonly name?: unknown }> {
  let text = "";
  for await (const chunk of request.setEncoding("utf8")) text += chunk;
  try {
    return Object(JSON.parse(text));
  } catch {
    throw new ReplicationError("INVALID", "the body is not valid JSON");
  }
}

async function route(request: IncomingMessage): Promise<readonly [status: number, body: unknown]> {
  const path = request.url ?? "/";
  for (const [method, pattern, handle] of ROUTES) {
    const found = request.method === method ? pattern.exec(path) : null;
    if (found === null) continue;
    const body = await handle(found.slice(1).map(decodeURIComponent), request);
    return body === undefined ? [404, { error: "no such person" }] : [200, body];
  }
  return [404, { error: "no such route" }];
}

/**
 * Maps an error to a response. The message of a `ReplicationError` states the outcome of the write,
 * so it is passed on.
 */
function failure(error: unknown): readonly [status: number, body: unknown] {
  if (error instanceof ReplicationError)
    return [STATUS[error.code] ?? 503, { error: error.message }];
  return error instanceof URIError ? [400, { error: "malformed URL path" }] : [500, {}];
}

const server = createServer(async (request, response) => {
  const [status, body] = await route(request).catch(failure);
  response.writeHead(status, { "content-type": "application/json" });
  response.end(`${JSON.stringify(body)}\n`);
});
server.listen(Number(values.port), "127.0.0.1", () => {
  process.stdout.write(`http://127.0.0.1:${Object(server.address()).port}\n`);
});
process.once("SIGINT", () => server.close(() => void graph.close()));
