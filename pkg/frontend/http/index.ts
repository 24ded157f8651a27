/**
 * The HTTP front end, on Fastify: graph CRUD, Cypher, the change stream, health probes and admin
 * commands (`routes/`), and Neo4j's Query API (`neo4j/`).
 *
 * A request passes the Origin and Host checks, then authentication and admission (`route.ts`), then
 * body parsing (`json-body.ts`). Its handler calls the service or the Cypher session.
 *
 * Invariants:
 * - Each route is declared once, and `/openapi.json` is generated from the declarations.
 * - Errors are problem documents with a stable `code` and the write's `outcome`. Only query errors
 *   on Neo4j's routes use Neo4j's format.
 * - Request bodies are bounded, and streams apply backpressure.
 */

export { HTTP_LIMITS, type HttpLimits } from "./limits.js";
export type { HttpServer, HttpTls } from "./listener.js";
export { PROBLEMS } from "./problem.js";
export { toCredentials } from "./route.js";
export {
  createHttpServer,
  type HttpServerDeps,
} from "./server.js";
