/**
 * The HTTP front end, on Fastify: graph CRUD, Cypher and the change stream (`routes/`), and Neo4j's
 * Query API (`neo4j/`). It adds these routes to the listener of `pkg/admin/http`.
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

export { createHttpServer } from "./server.ts";
