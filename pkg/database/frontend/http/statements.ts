import type { FastifyRequest } from "fastify";
import { originOf } from "../../../admin/http/audit.ts";
import { principalOf } from "../../../admin/http/principal.ts";
import { stringParam } from "../../../admin/http/query-string.ts";
import type { RouteCall } from "../../../admin/http/route.ts";
import { ANY } from "../../../admin/http/schemas.ts";
import { invalid } from "../../../admin/invalid-field.ts";
import type { JsonObject, JsonValue } from "../../../base/index.ts";
import {
  fromJson,
  type JsonFormat,
  toStoredMap,
  type Value,
  ValueError,
  type ValueMap,
} from "../../../storage/values/index.ts";
import { plainName } from "../../../storage/values/stored.ts";
import {
  executionBytes,
  isReadOnlyRequest,
  latestBookmark,
  MEMORY_LIMITS,
  mayWrite,
  ReplicationError,
  Reservation,
} from "../../service/index.ts";
import {
  type DatabaseName,
  QueryError,
  type QueryResult,
  type TransactionOptions,
} from "../../session/index.ts";
import type { HttpContext } from "./database-context.ts";
import { clientOf, readOptions, writeOptions } from "./request-options.ts";

/** A Cypher request, parsed from the body of `/query` or of Neo4j's Query API. */
export interface StatementRequest {
  /** The Cypher text. Empty if the request only begins, keeps alive or ends a transaction. */
  readonly statement: string;
  readonly parameters: JsonObject;
  readonly database?: DatabaseName | undefined;
  readonly readOnly: boolean;
  readonly bookmarks: readonly string[];
  /** The transaction timeout. */
  readonly openMsMax: number | undefined;
}

export const STATEMENT = {
  statement: { type: "string", description: "An openCypher statement. Pass values as parameters." },
  parameters: ANY,
};

/** A tag lets a client find its own transaction in `/admin/transactions`, for example to cancel it. */
export const TAG_QUERY = {
  tag: { type: "string", description: "Shown in the metadata of the running transaction." },
};
const TAG_CHARS_MAX = 256;

/** Ignoring one of these in a body could give a stale or a retyped result. */
const URL_PARAMETERS = ["consistency", "after", "types"];

export function parseStatementRequest(
  { body, headers }: FastifyRequest,
  /** The format of the parameters, or a function that decodes them. */
  format: JsonFormat | ((parameters: unknown) => ValueMap),
  isOptional = false,
): StatementRequest {
  const given = (body ?? {}) as Readonly<Record<string, JsonValue | undefined>>;
  const { statement = isOptional ? "" : undefined, bookmarks = [] } = given;
  const { parameters = {}, maxExecutionTime: seconds = null } = given;
  if (typeof statement !== "string") throw invalid("statement", "must be a string");
  if (parameters !== null && (typeof parameters !== "object" || Array.isArray(parameters)))
    throw invalid("parameters", "must be a map of names to values");
  if (!Array.isArray(bookmarks) || !bookmarks.every((one) => typeof one === "string"))
    throw invalid("bookmarks", "must be a list of bookmarks");
  if (seconds !== null && !(typeof seconds === "number" && seconds > 0 && seconds < 1e6))
    throw invalid("maxExecutionTime", "must be a number of seconds");
  if (given.serializable || Object(given.txMetadata).serializable)
    throw invalid("serializable", "is not available over HTTP; nothing was run. Use Bolt");
  const misplaced = URL_PARAMETERS.find((name) => given[name] !== undefined);
  if (misplaced !== undefined) throw invalid(misplaced, `belongs in the URL: ?${misplaced}=…`);
  // Clients of Neo4j's HTTP API send the access mode as a header.
  const isReadHeader = isReadOnlyRequest({ "Access-Mode": headers["access-mode"] });
  const values =
    typeof format === "function"
      ? format(parameters)
      : parseParameters((parameters ?? {}) as JsonObject, format);
  return {
    statement,
    parameters: toStoredMap(values),
    readOnly: isReadOnlyRequest(given) || isReadHeader,
    bookmarks,
    openMsMax: seconds === null ? undefined : seconds * 1_000,
  };
}

/** The map itself is never read as a tagged value. */
function parseParameters(parameters: JsonObject, format: JsonFormat): ValueMap {
  const values = new Map<string, Value>();
  for (const [name, json] of Object.entries(parameters)) {
    try {
      values.set(format === "exact" ? plainName(name) : name, fromJson(json, format));
    } catch (error) {
      throw error instanceof ValueError ? invalid(`parameters.${name}`, error.message) : error;
    }
  }
  return values;
}

/** A principal without the role `write` always gets a read-only transaction. */
export function transactionOptions(
  context: HttpContext,
  { request, query }: RouteCall,
  parsed: StatementRequest,
): TransactionOptions {
  const { level, timeoutMs, signal, after } = readOptions(context, request, query);
  const { requestId } = writeOptions(context, request, query);
  const allBookmarks = [...(after === undefined ? [] : [after]), ...parsed.bookmarks];
  const latest = latestBookmark(allBookmarks);
  const principal = principalOf(request);
  const readOnly = principal === undefined || mayWrite(principal) ? parsed.readOnly : "role";
  const client = {
    ...clientOf(request),
    principal,
    isAdmin: principal?.role === "admin",
    origin: originOf(context, request.raw),
  };
  const openMsMax = parsed.openMsMax ?? timeoutMs;
  const { database } = parsed;
  const tag = stringParam(query, "tag");
  if (tag !== undefined && tag.length > TAG_CHARS_MAX)
    throw invalid("tag", `must have at most ${TAG_CHARS_MAX} characters`);
  return {
    level,
    timeoutMs,
    openMsMax,
    signal,
    after: latest,
    requestId,
    readOnly,
    client,
    database,
    ...(tag !== undefined && { metadata: { tag } }),
  };
}

/** Suspends the socket's inactivity timeout while a query runs, since a query may take longer. */
export async function withoutSocketTimeout(
  { request }: RouteCall,
  { limits }: HttpContext,
  source: () => Promise<void>,
): Promise<void> {
  const { socket } = request.raw;
  socket.setTimeout(0);
  try {
    await source();
  } finally {
    socket.setTimeout(limits.connectionTimeoutMs);
  }
}

export function toHttpError(error: unknown): unknown {
  if (!(error instanceof QueryError)) return error;
  const { outcome } = error;
  const cause = { cause: error };
  if (outcome !== "not_applied" && !error.isTransient)
    return new ReplicationError("COMMIT_UNKNOWN", error.message, { outcome }, cause);
  if (error.code.includes("TransactionTimedOut"))
    return new ReplicationError("INVALID", error.message, { field: "timeout" }, cause);
  const details = { field: "statement", hint: error.code };
  if (error.isTransient) return new ReplicationError("CONFLICT", error.message, details, cause);
  const isForbidden = error.code === "Neo.ClientError.Statement.AccessMode";
  const isConflict = error.code === "Neo.ClientError.Schema.ConstraintValidationFailed";
  const code = isForbidden ? "FORBIDDEN" : isConflict ? "CONFLICT" : "INVALID";
  return new ReplicationError(code, error.message, details, cause);
}

export async function allRows(source: QueryResult, { limits, service: { memory } }: HttpContext) {
  const reservation = memory && new Reservation(memory);
  const bytesMax = limits.bodyBytesMax;
  const rows: string[] = [];
  let size = 0;
  try {
    for (;;) {
      const batch = await source.fetch(-1);
      rows.push(...rowTexts(batch));
      size += batch.rows.length;
      if (batch.summary !== undefined) {
        if (size > MEMORY_LIMITS.mediumBytes)
          await memory?.makeRoom(executionBytes({ bytes: size }));
        return { rows, summary: batch.summary };
      }
      if (size > bytesMax) {
        await source.discard();
        const message = `the result is larger than ${bytesMax} bytes`;
        const hint = "stream it with Accept: application/x-ndjson, or return fewer rows";
        throw new ReplicationError("TOO_LARGE", message, { hint });
      }
      await reservation?.respond(size, bytesMax)?.catch(async (error: unknown) => {
        await source.discard();
        throw error;
      });
    }
  } finally {
    reservation?.release();
  }
}

export function rowTexts({ rows, ends }: Awaited<ReturnType<QueryResult["fetch"]>>): string[] {
  return ends.map((end, at) => (rows as string).slice(ends[at - 1] ?? 0, end));
}
