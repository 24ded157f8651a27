import type { FastifyInstance, FastifyServerOptions } from "fastify";
import type { Queries } from "../../session/index.js";
import { addAdminRoutes } from "./admin-routes.js";
import { addChangeRoutes } from "./change-routes.js";
import type { HttpContext } from "./context.js";
import { addCypherRoutes } from "./cypher-routes.js";
import { addGraphRoutes } from "./graph-routes.js";
import { addHealthRoutes } from "./health-routes.js";
import { addNeo4jRoutes } from "./neo4j-routes.js";

/** No-op compilers, which keep Fastify from loading its own. The service validates requests. */
export const NO_SCHEMAS = {
  compilersFactory: {
    buildValidator: () => () => () => true,
    buildSerializer: () => () => JSON.stringify,
  },
} as unknown as NonNullable<FastifyServerOptions["schemaController"]>;

export function addRoutes(app: FastifyInstance, context: HttpContext, queries?: Queries): void {
  addGraphRoutes(app, context);
  if (queries !== undefined) {
    addCypherRoutes(app, context, queries);
    addNeo4jRoutes(app, context, queries);
  }
  addChangeRoutes(app, context);
  addHealthRoutes(app, context);
  addAdminRoutes(app, context);
}
