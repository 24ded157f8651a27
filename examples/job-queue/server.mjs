// usage: node server.mjs [1 | 2]
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { openStateMachine } from "nornic-replication";
import { expireLeases } from "./expire-leases.mjs";

const STATUS = { INVALID: 400, CONFLICT: 409, KEY_REUSED: 422, COMMIT_UNKNOWN: 504 };

const { queue } = await import(`./version-${process.argv[2] ?? 2}.mjs`);
const node = await openStateMachine(queue, { env: process.env });

// Only the leader expires leases. A former leader's commands are rejected.
node.whileLeader((leader) => expireLeases(node, leader));

const summarize = ({ waiting, leased, done }) => ({
  version: node.version,
  waiting: [...waiting.keys()],
  leased: [...leased.keys()],
  done: [...done],
});

async function handle(request) {
  if (request.method !== "POST") return node.read(summarize);
  const requestId = request.headers["idempotency-key"];
  return node.apply(await json(request), { requestId });
}

const server = createServer(async (request, response) => {
  response.setHeader("content-type", "application/json");
  try {
    response.end(JSON.stringify(await handle(request)));
  } catch (error) {
    const { code = "INVALID", message } = error;
    response
      .writeHead(error.exception ? 500 : (STATUS[code] ?? 503))
      .end(JSON.stringify({ code, message }));
  }
});
server.listen(Number(process.env.PORT ?? 8080), "127.0.0.1");
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => node.close());

// Prints the state, then every command. The stream ends when the node closes.
for (let after; ;) {
  try {
    for await (after of node.watch({ after, read: summarize })) console.log(JSON.stringify(after));
    break;
  } catch (error) {
    if (error.code !== "LAGGING") throw error;
    console.error(error.message);
  }
}
server.close();
