import type { FastifyReply, FastifyRequest } from "fastify";
import { ReplicationError } from "../../replication/errors.ts";
import type { AdminContext } from "./context.ts";
import { addPreflightHeaders } from "./cors.ts";
import type { PathTable } from "./path-table.ts";
import { HttpError } from "./problem.ts";
import { sendProblem } from "./response.ts";

/** Neo4j's transactional HTTP API, and its predecessors. */
const EARLIER_NEO4J_API = /^\/db\/[^/]+\/(tx|transaction|cypher)(\/|$)/;
const QUERY_API = "/db/neo4j/query/v2";

/** Handles requests that match no route: 405, 404 and `OPTIONS`. */
export function handleUnmatched(
  context: AdminContext,
  request: FastifyRequest,
  reply: FastifyReply,
): void {
  const path = (request.raw.url ?? "/").split("?", 1)[0]!;
  const isRoot = path === "/" || path === "*";
  const methods = isRoot ? ["GET", "HEAD", "OPTIONS"] : context.paths.methodsOf(path);
  const allow = methods.join(", ");
  if (request.method === "OPTIONS" && methods.length > 0) {
    addPreflightHeaders(context.access.guard, reply, allow);
    reply.code(204).header("allow", allow).send();
    return;
  }
  const what = `${request.method} ${path.slice(0, 200)}`;
  const intended = intendedRoute(context.paths, request.method, path);
  const usable = methods.filter((one) => one !== "HEAD" && one !== "OPTIONS");
  const hint = intended ?? `use ${usable.join(", ")}`;
  const error =
    methods.length > 0 && !isRoot
      ? new HttpError(405, "NOT_FOUND", `${what}: method not allowed`, { hint }, allow)
      : new ReplicationError("NOT_FOUND", `${what}: no such route`, {
          hint: intended ?? "GET /openapi.json lists all routes",
        });
  sendProblem(context, request, reply, error, false);
}

/** Names the route that serves a common first attempt, if this listener has it. */
function intendedRoute(paths: PathTable, method: string, path: string): string | undefined {
  if (EARLIER_NEO4J_API.test(path) && paths.methodsOf(QUERY_API).length > 0)
    return `use Neo4j's Query API: POST ${QUERY_API} with {"statement": "RETURN 1"}`;
  const item = `${path.replace(/\/$/, "")}/{id}`;
  const creates = (method === "POST" || method === "PUT") && paths.methodsOf(item).includes("PUT");
  return creates ? `choose an id, and use PUT ${item}` : undefined;
}
