import type { FastifyInstance } from "fastify";
import { auditEntry } from "../../../../admin/http/audit.ts";
import { orRevocation } from "../../../../admin/http/principal.ts";
import { toProblem, toReplicationError } from "../../../../admin/http/problem.ts";
import { enumParam } from "../../../../admin/http/query-string.ts";
import type { ResponseStream } from "../../../../admin/http/response-stream.ts";
import { addRoute, type RouteCall } from "../../../../admin/http/route.ts";
import { executionBytes, MEMORY_LIMITS } from "../../../service/index.ts";
import { streamData } from "../data-response.ts";
import type { HttpContext } from "../database-context.ts";
import { READ_QUERY } from "../graph-schemas.ts";
import { readOptions } from "../request-options.ts";
import { withoutSocketTimeout } from "../statements.ts";

type Dump = NonNullable<HttpContext["dump"]>;

const PARTS = ["graph", "tables"] as const;

export function addExportRoute(app: FastifyInstance, context: HttpContext, dump: Dump): void {
  addRoute(app, context, {
    method: "GET",
    url: "/export",
    download: "export",
    tag: "graph",
    role: "read",
    summary: "Stream the graph, its schema and the tables at one log position",
    description: 'JSON Lines. The last line has the type "end", or an `error` member.',
    query: { only: { enum: PARTS }, ...READ_QUERY },
    responses: { 200: { type: "string" } },
    responseTypes: ["application/x-ndjson"],
    handle: (call) => withoutSocketTimeout(call, context, () => stream(context, call, dump)),
  });
}

async function stream(context: HttpContext, call: RouteCall, dump: Dump): Promise<void> {
  const { request, reply, query } = call;
  const read = readOptions(context, request, query);
  const only = enumParam(query, "only", PARTS);
  const { audit, memory } = context.service;
  const entry = auditEntry(context, request, { event: "export", action: "export", detail: only });
  let out: ResponseStream | undefined;
  try {
    for await (const text of dump({ ...read, only })) {
      read.signal?.throwIfAborted();
      context.closing.throwIfAborted();
      if (out === undefined) audit.succeeded(entry);
      out ??= streamData(context, reply);
      if (!(await out.write(text))) return;
      // A large entity has left its copies in two threads, and the next may be as large.
      if (text.length > 2 * MEMORY_LIMITS.mediumBytes)
        await memory?.makeRoom(2 * executionBytes({ bytes: text.length }));
    }
  } catch (error) {
    if (out === undefined) {
      audit.failed(entry, error);
      throw error;
    }
    const cause = toReplicationError(orRevocation(context, reply.request, error), false);
    await out.write(`{"error":${JSON.stringify(toProblem(cause, context.httpOf))}}\n`);
  }
  out?.end();
}
