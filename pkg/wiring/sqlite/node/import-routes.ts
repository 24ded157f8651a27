/** The routes behind `nornicctl sqlite`. */

import type { FastifyInstance } from "fastify";
import { auditEntry } from "../../../admin/http/audit.ts";
import type { AdminContext } from "../../../admin/http/context.ts";
import { sendJson } from "../../../admin/http/response.ts";
import { addRoute, type RouteCall } from "../../../admin/http/route.ts";
import { ANY } from "../../../admin/http/schemas.ts";
import { isSafeCount } from "../../../base/index.ts";
import { invalid } from "../../../sqlite/errors.ts";
import type { SqliteNode } from "../../../sqlite/node/sqlite-node.ts";

const ID = /^\w{1,64}$/;

export function addImportRoutes(
  app: FastifyInstance,
  context: AdminContext,
  node: Pick<SqliteNode, "importer">,
): void {
  const add = (url: string, summary: string, run: (call: RouteCall) => Promise<object>): void =>
    addRoute(app, context, {
      tag: "admin",
      role: "admin",
      method: "POST",
      url: `/admin/sqlite/${url}`,
      summary,
      body: ANY,
      responses: { 200: ANY },
      problems: [409, 504],
      handle: async (call) => sendJson(call.reply, 200, { ...(await run(call)) }),
    });
  const { importer } = node;
  add("imports", "Check that every member can import a file of `bytes`", (call) =>
    importer.check(countOf(call, "bytes")),
  );
  add("imports/:id/chunks", "Stage chunk `number` of a file, as `data` in base64", async (call) => {
    const { data } = Object(call.request.body);
    if (typeof data !== "string" || data === "") throw invalid("data must be a string in base64");
    const chunk = Buffer.from(data, "base64");
    return { chunks: await importer.stage(idOf(call), countOf(call, "number"), chunk) };
  });
  add("imports/:id/cancel", "Discard the staged chunks", async (call) => ({
    chunks: await importer.unstage(idOf(call)),
  }));
  add("imports/:id/install", "Replace the database by the `chunks` that are staged", (call) => {
    const id = idOf(call);
    const hasSince = Object(call.request.body).since !== undefined;
    const [chunks, since] = [countOf(call, "chunks"), hasSince ? countOf(call, "since") : null];
    const event = { event: "admin_command", action: "sqlite import", target: id } as const;
    return context.service.audit.record(auditEntry(context, call.request, event), () =>
      importer.install(id, chunks, since),
    );
  });
}

function idOf({ request }: RouteCall): string {
  const { id } = request.params as { readonly id: string };
  if (!ID.test(id)) throw invalid("the id of an import has up to 64 letters and digits");
  return id;
}

function countOf({ request }: RouteCall, name: string): number {
  const value: unknown = Object(request.body)[name];
  if (!isSafeCount(value)) throw invalid(`${name} must be a non-negative integer`);
  return value;
}
