import type { OutgoingHttpHeaders } from "node:http";
import type { FastifyInstance, FastifyReply } from "fastify";
import { withCanonicalIntegers } from "../../base/index.js";
import { toBookmark } from "../../service/index.js";
import type { CommittedResult, Queries } from "../../session/index.js";
import { sendText } from "./answer.js";
import type { HttpContext } from "./context.js";
import { orRevocation } from "./principal.js";
import { toProblem, toReplicationError } from "./problem.js";
import { face } from "./query.js";
import { addRoute, type Call } from "./route.js";
import { listOf, object, TYPES_QUERY } from "./schemas.js";
import { SlowStream } from "./slow-stream.js";
import {
  allRows,
  patiently,
  rowTexts,
  STATEMENT,
  toAsked,
  toHttpError,
  transactionOptions,
} from "./statements.js";

export function addCypherRoutes(
  app: FastifyInstance,
  context: HttpContext,
  queries: Queries,
): void {
  addRoute(app, context, {
    method: "POST",
    url: "/query",
    tag: "graph",
    need: "read",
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
    },
    headers: { "Idempotency-Key": { type: "string" } },
    body: object({ ...STATEMENT, mode: { enum: ["read", "write"], default: "write" } }, [
      "statement",
    ]),
    answers: { 200: object({ columns: listOf({ type: "string" }), rows: listOf({}) }) },
    problems: [409, 413, 504],
    handle: (call) =>
      patiently(call, context, () => answerQuery(context, queries, call)).catch((error) => {
        throw toHttpError(error);
      }),
  });
}

async function answerQuery(context: HttpContext, queries: Queries, call: Call): Promise<void> {
  const { request, reply, query } = call;
  const shown = face(query);
  const asked = toAsked(request, shown);
  const format = { kind: "json", face: shown } as const;
  const options = transactionOptions(context, call, asked);
  const answer = await queries.run(asked.statement, asked.parameters, format, options);
  reply
    .header("nornic-bookmark", toBookmark(answer.bookmark))
    .header("nornic-served-by", context.service.nodeId);
  if (request.raw.headers.accept?.includes("application/x-ndjson")) {
    await stream(context, reply, answer);
    return;
  }
  const { rows, summary } = await allRows(answer, context).catch((error: unknown) => {
    throw answer.withOutcome(error);
  });
  sendText(
    reply,
    200,
    `{"columns":${JSON.stringify(answer.columns)},"rows":[${rows.join(",")}],"summary":${JSON.stringify(summary)}}`,
  );
}

async function stream(
  context: HttpContext,
  reply: FastifyReply,
  answer: CommittedResult,
): Promise<void> {
  reply.hijack();
  const { streamStallMs: stallMs, streamHeartbeatMs: heartbeatMs } = context.limits;
  const options = { stallMs, heartbeatMs, heartbeat: "" };
  const out = new SlowStream(reply.raw, context.timers, options);
  reply.raw.writeHead(200, {
    ...(reply.getHeaders() as OutgoingHttpHeaders),
    "content-type": "application/x-ndjson; charset=utf-8",
    "cache-control": "no-store",
  });
  let text = `{"columns":${JSON.stringify(answer.columns)}}\n`;
  try {
    for (;;) {
      const batch = await answer.fetch(-1);
      text += rowTexts(batch)
        .map((row) => `${row}\n`)
        .join("");
      if (batch.summary !== undefined) text += `{"summary":${JSON.stringify(batch.summary)}}\n`;
      const isTaken = await out.write(withCanonicalIntegers(text));
      text = "";
      if (batch.summary !== undefined) break;
      if (!isTaken) {
        await answer.discard();
        return;
      }
    }
  } catch (error) {
    const cause = orRevocation(context, reply.request, toHttpError(answer.withOutcome(error)));
    const problem = toProblem(toReplicationError(cause, false), context.httpOf);
    await out.write(`{"error":${JSON.stringify(problem)}}\n`);
  }
  out.end();
}
