/** HTTP services that open their own node, and print their port. */

/** `POST /KEY` stores the body in the graph, and `GET /KEY` returns it. */
export const GRAPH_PROGRAM = `
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { openGraph } from "nornic-replication";

const graph = await openGraph({ env: process.env });

async function handle(request) {
  const key = request.url.slice(1);
  if (request.method === "POST") {
    await graph.put(key, { properties: { value: await text(request) } });
    return [200, "stored"];
  }
  const found = await graph.get(key, { level: "LEADER" });
  return found ? [200, found.properties.value] : [404, "not found"];
}

const server = createServer(async (request, response) => {
  const [status, body] = await handle(request).catch((error) => [503, error.message]);
  response.writeHead(status).end(\`\${body}\\n\`);
});
const port = process.env.PORT ?? 8080;
server.listen(port, "127.0.0.1", () => console.log(\`listening on port \${port}\`));
for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => server.close(() => graph.close()));
}`;

/** `POST /SEAT` sells a seat once, and `GET /` returns the owners. */
export const SEATS_PROGRAM = `
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { defineStateMachine, openStateMachine, reject } from "nornic-replication";

const seats = defineStateMachine({
  initial: () => ({ owners: new Map() }),
  apply(state, { seat, owner }) {
    if (state.owners.has(seat)) reject("CONFLICT", \`\${seat} is taken\`);
    state.owners.set(seat, owner);
    return { sold: state.owners.size };
  },
});
const node = await openStateMachine(seats, { env: process.env });

async function handle(request) {
  if (request.method !== "POST") {
    return node.read((state) => Object.fromEntries(state.owners), { level: "LEADER" });
  }
  const command = { seat: request.url.slice(1), owner: await text(request) };
  const { result } = await node.apply(command, { requestId: request.headers["idempotency-key"] });
  return result;
}

const STATUS = { INVALID: 400, NOT_FOUND: 404, CONFLICT: 409, KEY_REUSED: 422 };
const server = createServer(async (request, response) => {
  const body = await handle(request).catch(({ code, outcome }) => {
    response.statusCode = STATUS[code] ?? 503;
    return { code, outcome };
  });
  response.end(\`\${JSON.stringify(body)}\\n\`);
});
const port = process.env.PORT ?? 8080;
server.listen(port, "127.0.0.1", () => console.log(\`listening on port \${port}\`));
for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => server.close(() => node.close()));
}`;
