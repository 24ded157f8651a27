import swagger from "@fastify/swagger";
import fastify from "fastify";
import type { AdminContext } from "./context.ts";
import { PathTable } from "./path-table.ts";
import { type HttpApi, NO_SCHEMAS } from "./route.ts";

/**
 * Builds the OpenAPI document from a second Fastify instance that never listens. Loading the
 * generator on demand keeps it out of the server's startup time.
 */
export async function describeApi(context: AdminContext, api: HttpApi): Promise<unknown> {
  const app = fastify({ exposeHeadRoutes: false, schemaController: NO_SCHEMAS });
  for (const schema of api.schemas) app.addSchema(schema);
  await app.register(swagger, OPENAPI);
  api.addRoutes(app, { ...context, paths: new PathTable() });
  await app.ready();
  return app.swagger();
}

const OPENAPI = {
  openapi: {
    openapi: "3.1.0",
    info: {
      title: "nornic-replication",
      description:
        "A replicated graph store. Errors are application/problem+json; match on `code`.",
      version: "1",
    },
    components: {
      securitySchemes: {
        password: { type: "http" as const, scheme: "basic" },
        token: { type: "http" as const, scheme: "bearer" },
      },
    },
    security: [{ password: [] }, { token: [] }],
  },
  refResolver: {
    buildLocalReference: (
      json: { $id?: unknown },
      _base: unknown,
      _fragment: string,
      at: number,
    ) => (typeof json.$id === "string" ? json.$id : `schema-${at}`),
  },
};
