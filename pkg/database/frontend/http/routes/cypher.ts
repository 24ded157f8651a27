import type { FastifyInstance, FastifyReply } from "fastify";
import { orRevocation } from "../../../../admin/http/principal.ts";
import { toProblem, toReplicationError } from "../../../../admin/http/problem.ts";
import { sendJsonText } from "../../../../admin/http/response.ts";
import { addRoute, type RouteCall } from "../../../../admin/http/route.ts";
import { listOf, object } from "../../../../admin/http/schemas.ts";
import { withCanonicalIntegers } from "../../../../base/index.ts";
import {
  type CommittedResult,
  type Queries,
  type Summary,
  toNotification,
} from "../../../session/index.ts";
import { setBookmark, streamData } from "../data-response.ts";
import type { HttpContext } from "../database-context.ts";
import { TYPES_QUERY } from "../graph-schemas.ts";
import { jsonFormatParam } from "../request-options.ts";
import {
  allRows,
  parseStatementRequest,
  rowTexts,
  STATEMENT,
  TAG_QUERY,
  toHttpError,
  transactionOptions,
  withoutSocketTimeout,
} from "../statements.ts";

export function addCypherRoutes(
  app: FastifyInstance,
  context: HttpContext,
  queries: Queries,
): void {
  addRoute(app, context, {
    method: "POST",
    url: "/query",
    tag: "graph",
    role: "read",
    admitsStoredUsers: true,
    summary: "Run an openCypher query",
    description:
      "Each row is an array in the order of `columns`. With Accept: application/x-ndjson the response " +
      "is a stream of unlimited length: a line with the columns, one per row, and one with the summary " +
      "or an error. `types=exact` uses type tags for parameters and results that JSON cannot represent.",
    query: {
      ...TYPES_QUERY,
      timeout: { type: "string", description: "Query timeout." },
      consistency: { type: "string" },
      after: { type: "string", description: "A bookmark." },
      ...TAG_QUERY,
    },
    headers: { "Idempotency-Key": { type: "string" } },
    body: object({ ...STATEMENT, mode: { enum: ["read", "write"], default: "write" } }, [
      "statement",
    ]),
    responses: { 200: object({ columns: listOf({ type: "string" }), rows: listOf({}) }) },
    problems: [409, 413, 504],
    handle: (call) =>
      withoutSocketTimeout(call, context, () => handleQuery(context, queries, call)).catch(
        (error) => {
          throw toHttpError(error);
        },
      ),
  });
}

async function handleQuery(context: HttpContext, queries: Queries, call: RouteCall): Promise<void> {
  const { request, reply, query } = call;
  const jsonFormat = jsonFormatParam(query);
  const parsed = parseStatementRequest(request, jsonFormat);
  const format = { kind: "json", jsonFormat } as const;
  const options = transactionOptions(context, call, parsed);
  const result = await queries.run(parsed.statement, parsed.parameters, format, options);
  setBookmark(context, reply, context.service.bookmark(result.bookmark));
  if (request.raw.headers.accept?.includes("application/x-ndjson")) {
    await stream(context, reply, result);
    return;
  }
  const { rows, summary } = await allRows(result, context).catch((error: unknown) => {
    throw result.withOutcome(error);
  });
  sendJsonText(
    reply,
    200,
    `{"columns":${JSON.stringify(result.columns)},"rows":[${rows.join(",")}],"summary":${summaryText(summary)}}`,
  );
}

function summaryText(summary: Summary): string {
  if (summary.notices.length === 0) return JSON.stringify(summary);
  const notices = summary.notices.map((notice) => ({
    ...notice,
    description: toNotification(notice).description,
  }));
  return JSON.stringify({ ...summary, notices });
}

async function stream(
  context: HttpContext,
  reply: FastifyReply,
  result: CommittedResult,
): Promise<void> {
  const out = streamData(context, reply);
  let text = `{"columns":${JSON.stringify(result.columns)}}\n`;
  try {
    for (;;) {
      const batch = await result.fetch(-1);
      text += rowTexts(batch)
        .map((row) => `${row}\n`)
        .join("");
      if (batch.summary !== undefined) text += `{"summary":${summaryText(batch.summary)}}\n`;
      const isConnected = await out.write(withCanonicalIntegers(text));
      text = "";
      if (batch.summary !== undefined) break;
      if (!isConnected) {
        await result.discard();
        return;
      }
    }
  } catch (error) {
    const cause = orRevocation(context, reply.request, toHttpError(result.withOutcome(error)));
    const problem = toProblem(toReplicationError(cause, false), context.httpOf);
    await out.write(`{"error":${JSON.stringify(problem)}}\n`);
  }
  out.end();
}
