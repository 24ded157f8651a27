import { createListener, type HttpServer, type ListenerDeps } from "./listener.ts";
import type { HttpApi } from "./route.ts";
import { addAdminRoutes } from "./routes/admin.ts";
import { addHealthRoutes } from "./routes/health.ts";
import { PROBLEM_SCHEMA } from "./schemas.ts";

/** What a kind of state adds to the admin listener. */
export interface AdminExtension extends Pick<HttpApi, "addRoutes" | "discovery"> {
  /** Updates its gauges before a scrape. */
  measure(): Promise<void>;
  /** What it serves differently on the socket in the data directory. */
  readonly local?: Pick<HttpApi, "discovery"> & Pick<ListenerDeps, "intercept">;
}

/** Creates an HTTP server with only the health and admin routes. It loads no part of the database. */
export function createAdminServer(
  deps: ListenerDeps,
  extension?: AdminExtension,
): Promise<HttpServer> {
  return createListener(deps, {
    ...(extension?.discovery && { discovery: extension.discovery }),
    schemas: [PROBLEM_SCHEMA],
    addRoutes(app, context) {
      addHealthRoutes(app, context);
      addAdminRoutes(app, context, { hasDatabase: false });
      extension?.addRoutes(app, context);
    },
  });
}
