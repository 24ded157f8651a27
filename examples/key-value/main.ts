import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { openStateMachine, ReplicationError } from "nornic-replication";
import { type Command, keyValue } from "./key-value.ts";

const STATUS: Readonly<Record<string, number>> = {
  INVALID: 400,
  NOT_FOUND: 404,
  VERSION_MISMATCH: 412,
  TOO_LARGE: 413,
  KEY_REUSED: 422,
  COMMIT_UNKNOWN: 504,
};

const store = await openStateMachine(keyValue, { env: process.env });

async function handle(request: IncomingMessage): Promise<unknown> {
  const { pathname, searchParams } = new URL(request.url ?? "/", "http://localhost");
  const key = pathname.slice(1);
  if (key === "") return store.health();
  const requestId = request.headers["idempotency-key"] as string | undefined;
  const apply = async (command: Command) => (await store.apply(command, { requestId })).result;
  if (request.method === "DELETE") return apply({ op: "delete", key });
  if (request.method === "PUT") {
    const expected = searchParams.has("version") && {
      version: Number(searchParams.get("version")),
    };
    return apply({ op: "put", key, value: await text(request), ...expected });
  }
  const item = await store.read((state) => state.items.get(key));
  if (item === undefined) throw new ReplicationError("NOT_FOUND", "no such key");
  return item;
}

const server = createServer(async (request, response) => {
  response.setHeader("content-type", "application/json");
  try {
    response.end(JSON.stringify(await handle(request)));
  } catch (error) {
    const { code, message, exception } = error as ReplicationError;
    response
      .writeHead(exception ? 500 : (STATUS[code] ?? 503))
      .end(JSON.stringify({ code, message }));
  }
});
server.listen(Number(process.env.PORT ?? 8080), "127.0.0.1", () => {
  process.stdout.write(`http://127.0.0.1:${(server.address() as AddressInfo).port}\n`);
});
process.once("SIGINT", () => server.close(() => void store.close()));
