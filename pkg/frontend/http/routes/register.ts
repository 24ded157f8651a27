import type { FastifyInstance } from "fastify";
import { addAdminRoutes } from "../../../admin/http/routes/admin.js";
import { addHealthRoutes } from "../../../admin/http/routes/health.js";
import type { Queries } from "../../../session/index.js";
import type { HttpContext } from "../database-context.js";
import { addNeo4jRoutes } from "../neo4j/routes.js";
import { addChangeRoutes } from "./changes.js";
import { addCypherRoutes } from "./cypher.js";
import { addExportRoute } from "./export.js";
import { addGraphRoutes } from "./graph.js";
import { addTransactionRoutes } from "./transactions.js";
import { addUserRoutes } from "./users.js";

export function addRoutes(app: FastifyInstance, context: HttpContext, queries?: Queries): void {
  addGraphRoutes(app, context);
  if (queries !== undefined) {
    addCypherRoutes(app, context, queries);
    addNeo4jRoutes(app, context, queries);
  }
  addChangeRoutes(app, context);
  if (context.dump !== undefined) addExportRoute(app, context, context.dump);
  addHealthRoutes(app, context);
  addAdminRoutes(app, context, { hasDatabase: true });
  addUserRoutes(app, context);
  if (context.registry !== undefined) addTransactionRoutes(app, context, context.registry);
}
