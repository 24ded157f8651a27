// An HTTP front end on a Replicator. The environment chooses the mode; see docs/guides/replicator.md.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { openReplicator } from "nornic-replication";
import { encodeCanonicalOperations } from "nornic-replication/storage";

const node = await openReplicator({ env: process.env });
const { replicator, storage } = node;
const CLIENT_ERRORS = { INVALID: 400, CONFLICT: 409, TOO_LARGE: 413 };

async function handle(request) {
  if (request.url === "/health") return [200, await replicator.health()];
  const id = /^\/keys\/([^/?]+)$/.exec(request.url)?.[1];
  if (id === undefined) return [404, { message: "use /keys/KEY or /health" }];
  if (request.method === "PUT") {
    const properties = { value: await text(request) };
    const command = encodeCanonicalOperations([{ op: "put_node", id, properties }]);
    const requestId = request.headers["idempotency-key"];
    return [200, await replicator.apply({ ...command, requestId })];
  }
  if (request.method !== "GET") return [405, { message: "use GET or PUT" }];
  const found = await storage.getNode(id, await replicator.read("LEADER"));
  return found ? [200, found.properties] : [404, { message: "no such key" }];
}

const server = createServer(async (request, response) => {
  // `outcome` tells the client whether a failed write may still take effect.
  const [status, body] = await handle(request).catch(({ code, outcome, message }) => {
    return [CLIENT_ERRORS[code] ?? 503, { code, outcome, message }];
  });
  response.writeHead(status, { "content-type": "application/json" });
  response.end(`${JSON.stringify(body)}\n`);
});
server.listen(Number(process.env.PORT ?? 8080), "127.0.0.1", () => {
  console.log(`${replicator.mode()} node at http://127.0.0.1:${server.address().port}`);
});
for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => server.close(() => node.close()));
}
