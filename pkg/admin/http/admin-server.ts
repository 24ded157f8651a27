import { createListener, type HttpServer, type ListenerDeps } from "./listener.js";
import { addAdminRoutes } from "./routes/admin.js";
import { addHealthRoutes } from "./routes/health.js";
import { PROBLEM_SCHEMA } from "./schemas.js";

/** Creates an HTTP server with only the health and admin routes. It loads no part of the database. */
export function createAdminServer(deps: ListenerDeps): Promise<HttpServer> {
  return createListener(deps, {
    schemas: [PROBLEM_SCHEMA],
    addRoutes(app, context) {
      addHealthRoutes(app, context);
      addAdminRoutes(app, context, { hasDatabase: false });
    },
  });
}
