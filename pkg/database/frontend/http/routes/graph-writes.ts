import { booleanParam } from "../../../../admin/http/query-string.ts";
import { sendJsonText } from "../../../../admin/http/response.ts";
import type { RouteCall } from "../../../../admin/http/route.ts";
import {
  type Precondition,
  ReplicationError,
  type WriteOptions,
  type WriteResult,
} from "../../../service/index.ts";
import {
  receiptText,
  redirectFromFollower,
  redirectToLeader,
  setBookmark,
} from "../data-response.ts";
import type { HttpContext } from "../database-context.ts";
import { toStoredData } from "../plain-data.ts";
import { jsonFormatParam, parsePrecondition, toETag, writeOptions } from "../request-options.ts";

/** Applies one operation with the request's preconditions and sends the response. */
export async function writeOne(
  context: HttpContext,
  call: RouteCall,
  operation: Readonly<Record<string, unknown>>,
): Promise<void> {
  const { request, reply } = call;
  const expected = parsePrecondition(request);
  const guarded =
    expected === undefined
      ? operation
      : { ...operation, if: await precondition(context, operation, expected) };
  const written = await write(
    context,
    call,
    [guarded],
    (field) => field.replace(/^ops\[0\]\.?/, "") || "body",
  );
  if (!written) return;
  const [result] = written.results;
  const { id, outcome, version, value } = result!;
  setBookmark(context, reply, written.bookmark);
  if (outcome !== "deleted") reply.header("etag", toETag(version));
  const text = `{"id":${JSON.stringify(id)},"outcome":"${outcome}","version":${version}${value === undefined ? "" : `,"value":${value}`},"receipt":${receiptText(written.receipt)}}`;
  sendJsonText(reply, outcome === "created" && request.method !== "PATCH" ? 201 : 200, text);
}

/**
 * Returns the precondition for the write. Of several ETags, picks the one that matches the entity's
 * current version; the write checks that version again atomically.
 */
async function precondition(
  { service }: HttpContext,
  { op, id }: Readonly<Record<string, unknown>>,
  expected: NonNullable<ReturnType<typeof parsePrecondition>>,
): Promise<Precondition> {
  if ("exists" in expected) return expected;
  const [first = 0, ...others] = expected.versions;
  if (others.length === 0) return { version: first };
  const entity = String(op).endsWith("_edge")
    ? await service.getEdge(String(id), { level: "QUORUM" })
    : await service.getNode(String(id), { level: "QUORUM" });
  return { version: expected.versions.find((one) => one === entity.value?.version) ?? first };
}

/** Applies a batch of operations and responds with all results. */
export async function writeBatch(
  context: HttpContext,
  call: RouteCall,
  batch: { readonly operations: unknown; readonly requestId?: string | undefined },
): Promise<void> {
  const rename = (field: string) => field.replace(/^ops/, "commands");
  const omitsResults = wantsNoResults(call);
  const { operations, requestId } = batch;
  const written = await write(context, call, operations, rename, { requestId, omitsResults });
  if (!written) return;
  setBookmark(context, call.reply, written.bookmark);
  const results = JSON.stringify(omitsResults ? [] : written.results);
  sendJsonText(call.reply, 200, `{"results":${results},"receipt":${receiptText(written.receipt)}}`);
}

function wantsNoResults({ request }: RouteCall): boolean {
  const wanted = request.headers["nornic-results"] ?? "all";
  if (wanted === "all" || wanted === "none") return wanted === "none";
  throw new ReplicationError("INVALID", "Nornic-Results must be all or none", {
    field: "Nornic-Results",
  });
}

/** @returns the write's result; undefined if the client was redirected to the leader */
async function write(
  context: HttpContext,
  call: RouteCall,
  operations: unknown,
  rename: (field: string) => string,
  batch?: Pick<WriteOptions, "requestId" | "omitsResults">,
): Promise<WriteResult | undefined> {
  const { request, reply, query } = call;
  const given = writeOptions(context, request, query, batch?.requestId);
  const options = batch?.omitsResults ? { omitsResults: true, ...given } : given;
  const redirect = booleanParam(query, "redirect");
  if (redirect && (await redirectFromFollower(context, request, reply))) return undefined;
  try {
    const { service } = context;
    const format = jsonFormatParam(query);
    const stored = toStoredData(operations, format);
    return await service.write(
      stored,
      format === "exact" ? options : { isReadable: true, ...options },
    );
  } catch (error) {
    if (redirect && (await redirectToLeader(context, request, reply, error))) return undefined;
    throw renamed(error, rename);
  }
}

/** Rewrites the field path of an error (`ops[0].…`) to the name used in the HTTP request. */
function renamed(error: unknown, rename: (field: string) => string): unknown {
  if (!(error instanceof ReplicationError) || error.details.field === undefined) return error;
  const { field } = error.details;
  const name = rename(field);
  const message = error.message.startsWith(field)
    ? `${name}${error.message.slice(field.length)}`
    : error.message;
  return new ReplicationError(error.code, message, { ...error.details, field: name });
}
