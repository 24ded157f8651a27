import type { FastifyInstance } from "fastify";
import { singleHeader } from "../../../../admin/http/headers.ts";
import { throwIfRevoked } from "../../../../admin/http/principal.ts";
import { toProblem, toReplicationError } from "../../../../admin/http/problem.ts";
import { booleanParam, stringParam } from "../../../../admin/http/query-string.ts";
import { addRoute, type RouteCall } from "../../../../admin/http/route.ts";
import { ANY } from "../../../../admin/http/schemas.ts";
import { invalid } from "../../../../admin/invalid-field.ts";
import {
  isTermOfNewHistory,
  type LogIndex,
  type Position,
  toLogIndex,
  withCanonicalIntegers,
} from "../../../../base/index.ts";
import type { JsonFormat } from "../../../../storage/values/index.ts";
import { type Change, type EncodedBatch, parseBookmark } from "../../../service/index.ts";
import { NDJSON_TYPE, streamData } from "../data-response.ts";
import type { HttpContext } from "../database-context.ts";
import { TYPES_QUERY } from "../graph-schemas.ts";
import { serializeResponse } from "../plain-data.ts";
import { jsonFormatParam } from "../request-options.ts";

/** How a stream format encodes a change, an error and a heartbeat. */
interface Framing {
  readonly type: string;
  readonly change: (change: Change, bookmark: string, jsonFormat: JsonFormat) => string;
  readonly error: (problem: string) => string;
  readonly heartbeat: string;
}

function serializeChange(change: Change, bookmark: string, jsonFormat: JsonFormat): string {
  const { index, requestId, effects } = change;
  const body = { index, bookmark, requestId, effects };
  return withCanonicalIntegers(serializeResponse(body, jsonFormat));
}

/**
 * Normally the log index, because clients may parse the id as a number. After a restore, log
 * indexes can repeat, so the id is then the bookmark.
 */
function toEventId(change: Change, bookmark: string): string {
  return isTermOfNewHistory(change.term) ? bookmark : String(change.index);
}

const NDJSON: Framing = {
  type: NDJSON_TYPE,
  change: (change, bookmark, jsonFormat) => `${serializeChange(change, bookmark, jsonFormat)}\n`,
  error: (problem) => `{"error":${problem}}\n`,
  heartbeat: "",
};
const SERVER_SENT_EVENTS: Framing = {
  type: "text/event-stream; charset=utf-8",
  change: (change, bookmark, jsonFormat) =>
    `id: ${toEventId(change, bookmark)}\nevent: change\ndata: ${serializeChange(change, bookmark, jsonFormat)}\n\n`,
  // Send the error as a `problem` event before the `error` event. `EventSource` also fires `error`
  // for a lost connection, so a client could not tell the two apart by that event.
  error: (problem) => `event: problem\ndata: ${problem}\n\nevent: error\ndata: ${problem}\n\n`,
  heartbeat: ": still here\n\n",
};

export function addChangeRoutes(app: FastifyInstance, context: HttpContext): void {
  addRoute(app, context, {
    method: "GET",
    url: "/changes",
    tag: "changes",
    role: "read",
    summary: "Stream the changes after a log position, in order and without duplicates",
    description:
      "Returns newline-delimited JSON, or server-sent events with Accept: text/event-stream. " +
      "To resume, pass the bookmark of the last change received; browsers do so " +
      "automatically with Last-Event-ID. Its index also works, unless the store was restored from a " +
      "snapshot. 410 COMPACTED means that changes were compacted, or undone by a restore or failover; reload the data.",
    query: {
      after: {
        type: ["integer", "string"],
        default: 0,
        description: "The bookmark of a change, a read or a write, or the index of a change.",
      },
      follow: {
        type: "boolean",
        default: true,
        description: "If false, the stream stops at the current end of the log.",
      },
      ...TYPES_QUERY,
    },
    headers: { "Last-Event-ID": { type: "string" } },
    problems: [410],
    responses: { 200: ANY },
    responseTypes: ["application/x-ndjson", "text/event-stream"],
    handle: async ({ request, reply, query }) => {
      const lastEventId = singleHeader(request, "last-event-id");
      const after =
        lastEventId === undefined
          ? toPosition(stringParam(query, "after") ?? "0", "after")
          : toPosition(lastEventId, "last-event-id");
      const follow = booleanParam(query, "follow") ?? true;
      const jsonFormat = jsonFormatParam(query);
      const { closing, signals, service } = context;
      const signal = AbortSignal.any([closing, signals.of(request)]);
      const framing = request.raw.headers.accept?.includes("text/event-stream")
        ? SERVER_SENT_EVENTS
        : NDJSON;
      const batches = await service.encodedChanges(
        { after, follow, signal },
        {
          name: `${framing.type} ${jsonFormat}`,
          encode: (change) => framing.change(change, service.bookmark(change), jsonFormat),
        },
      );
      await stream(context, { request, reply }, batches, framing);
    },
  });
}

function toPosition(given: string, field: string): LogIndex | Position {
  if (/^\d{1,15}$/.test(given)) return toLogIndex(Number(given));
  if (given.startsWith("nb")) return parseBookmark(given, field);
  throw invalid(field, "must be a bookmark or the index of a change");
}

async function stream(
  context: HttpContext,
  { request, reply }: Pick<RouteCall, "request" | "reply">,
  batches: AsyncIterable<EncodedBatch>,
  framing: Framing,
): Promise<void> {
  if (request.method === "HEAD") {
    await batches[Symbol.asyncIterator]().return?.();
    reply.header("content-type", framing.type).send();
    return;
  }
  if (context.closing.aborted) reply.header("connection", "close");
  const out = streamData(context, reply, framing.type, framing.heartbeat);
  reply.raw.flushHeaders();
  const send = async ({ changes, hold }: EncodedBatch): Promise<boolean> => {
    for (const change of changes) {
      throwIfRevoked(context, request);
      if (!(await out.write(change, hold))) return false;
    }
    return true;
  };
  try {
    for await (const batch of batches) if (!(await send(batch))) return;
    throwIfRevoked(context, request);
  } catch (thrown) {
    const problem = toProblem(toReplicationError(thrown, false), context.httpOf);
    await out.write(framing.error(JSON.stringify(problem)));
  } finally {
    out.end();
  }
}
