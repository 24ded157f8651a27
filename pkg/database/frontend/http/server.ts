import type { FastifyInstance } from "fastify";
import {
  createListener,
  type HttpServer,
  type ListenerDeps,
} from "../../../admin/http/listener.ts";
import { addAdminRoutes } from "../../../admin/http/routes/admin.ts";
import { addHealthRoutes } from "../../../admin/http/routes/health.ts";
import type { Service } from "../../service/index.ts";
import { NEO4J_VERSION, type Queries } from "../../session/index.ts";
import type { HttpContext } from "./database-context.ts";
import { SHARED_SCHEMAS } from "./graph-schemas.ts";
import { addNeo4jRoutes } from "./neo4j/routes.ts";
import { TYPED_JSON } from "./neo4j/typed-json.ts";
import { addChangeRoutes } from "./routes/changes.ts";
import { addCypherRoutes } from "./routes/cypher.ts";
import { addExportRoute } from "./routes/export.ts";
import { addGraphRoutes } from "./routes/graph.ts";
import { addTransactionRoutes } from "./routes/transactions.ts";
import { addUserRoutes } from "./routes/users.ts";

export interface HttpServerDeps
  extends ListenerDeps,
    Pick<HttpContext, "registry" | "memberCalls" | "dump"> {
  readonly service: Service;
  /** Enables the Cypher routes, such as `/query`. */
  readonly queries?: Queries | undefined;
  /** This node's Bolt URL (`bolt://host:port`), if Bolt is enabled. */
  readonly boltUrl?: string | null | undefined;
  /** This node's SQL URL (`postgresql://host:port`), if SQL is enabled. */
  readonly sqlUrl?: string | null | undefined;
}

/** Creates the database's HTTP server: the data routes, and all routes of the admin listener. */
export function createHttpServer(deps: HttpServerDeps): Promise<HttpServer> {
  const {
    service,
    registry,
    memberCalls,
    dump,
    queries,
    boltUrl: bolt = null,
    sqlUrl: sql = null,
  } = deps;
  return createListener(deps, {
    addRoutes: (app, context) =>
      addRoutes(app, { ...context, service, registry, memberCalls, dump }, queries),
    schemas: SHARED_SCHEMAS,
    jsonTypes: [TYPED_JSON],
    discovery: ({ protocol, host }) => ({
      nodes: "/nodes",
      /**
       * Clients of Neo4j's Query API require `neo4j_version`, `neo4j_edition` and the `query` URL in
       * the discovery document.
       */
      neo4j_version: NEO4J_VERSION,
      neo4j_edition: "community",
      query: `${protocol}://${host}/db/{databaseName}/query/v2`,
      bolt,
      sql,
      ...(bolt !== null && { bolt_direct: bolt, bolt_routing: bolt.replace(/^bolt/, "neo4j") }),
    }),
  });
}

function addRoutes(app: FastifyInstance, context: HttpContext, queries?: Queries): void {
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
