import type { FastifyRequest } from "fastify";
import { idempotencyKey } from "../../../admin/http/headers.ts";
import { principalOf } from "../../../admin/http/principal.ts";
import {
  enumParam,
  integerParam,
  type Query,
  stringParam,
} from "../../../admin/http/query-string.ts";
import { invalid } from "../../../admin/invalid-field.ts";
import { DURABILITIES, READ_LEVELS, type ReadLevel } from "../../../replication/replicator.ts";
import type { JsonFormat } from "../../../storage/values/index.ts";
import type { ReadOptions, WriteOptions } from "../../service/index.ts";
import { parseTimeoutMs } from "../../service/timeout.ts";
import type { HttpContext } from "./database-context.ts";

export function writeOptions(
  context: HttpContext,
  request: FastifyRequest,
  query: Query,
  requestId = idempotencyKey(request),
): WriteOptions {
  return {
    requestId,
    timeoutMs: timeout(query, context.service.limits.timeoutMsMax),
    durability: enumParam(query, "durability", DURABILITIES),
    signal: context.signals.of(request),
    client: clientOf(request),
  };
}

/** The client as the list of running transactions shows it. */
export function clientOf(request: FastifyRequest): NonNullable<WriteOptions["client"]> {
  const { remoteAddress, remotePort } = request.raw.socket;
  const address = remoteAddress && `${remoteAddress}:${remotePort}`;
  return { protocol: "http", user: principalOf(request)?.name ?? "", address };
}

export function readOptions(
  context: HttpContext,
  request: FastifyRequest,
  query: Query,
): ReadOptions {
  return {
    level: consistency(query),
    after: stringParam(query, "after"),
    maxLagEntries: integerParam(query, "maxLag", { min: 0, max: Number.MAX_SAFE_INTEGER }),
    timeoutMs: timeout(query, context.service.limits.timeoutMsMax),
    signal: context.signals.of(request),
  };
}

/** The versions listed in an ETag header, or `any` for `*`. */
export type ETags = "any" | readonly number[];

/**
 * Parses the precondition of a write. `If-Match: "12"` or a list requires one of those versions,
 * `If-Match: *` requires that the entity exists, and `If-None-Match: *` that it does not. Weak
 * ETags (`W/"12"`) from a compressing proxy are accepted, because they still name the version.
 */
export function parsePrecondition(
  request: FastifyRequest,
): { readonly exists: boolean } | { readonly versions: readonly number[] } | undefined {
  const match = etags(request, "if-match");
  const noneMatch = etags(request, "if-none-match");
  if (match === undefined && noneMatch === undefined) return undefined;
  if (match !== undefined && noneMatch !== undefined) {
    throw invalid("if-match", "only one of If-Match and If-None-Match is accepted");
  }
  if (match === "any") return { exists: true };
  if (match !== undefined) {
    if (match.length > 0) return { versions: match };
    throw invalid("if-match", 'must be an ETag from this server, such as "12", or *');
  }
  if (noneMatch === "any") return { exists: false };
  throw invalid("if-none-match", "only * is accepted when writing");
}

/** Whether `If-None-Match` lists this version. */
export function isNotModified(request: FastifyRequest, version: number): boolean {
  const known = etags(request, "if-none-match");
  return known === "any" || known?.includes(version) === true;
}

export function toETag(version: number): string {
  return `"${version}"`;
}

/** Parses an ETag header. An ETag that is not a version number never matches. */
function etags(request: FastifyRequest, name: "if-match" | "if-none-match"): ETags | undefined {
  const header = request.raw.headers[name];
  if (header === undefined) return undefined;
  if (header.trim() === "*") return "any";
  return [...header.matchAll(/(?:W\/)?"([^"]*)"/g)].map(([, tag]) =>
    /^\d{1,15}$/.test(tag!) ? Number(tag) : NO_VERSION,
  );
}

/** Stands in for an ETag that is not a number. No log index reaches it. */
const NO_VERSION = Number.MAX_SAFE_INTEGER;

export function jsonFormatParam(query: Query): JsonFormat {
  return enumParam(query, "types", ["readable", "exact"] as const) ?? "readable";
}

export function timeout(query: Query, maxMs: number): number | undefined {
  const value = stringParam(query, "timeout");
  return value === undefined ? undefined : parseTimeoutMs(value, { field: "timeout", maxMs });
}

/** Parses `?consistency=`, case-insensitively. */
export function consistency(query: Query): ReadLevel | undefined {
  const value = stringParam(query, "consistency");
  if (value === undefined) return undefined;
  return enumParam({ consistency: value.toUpperCase() }, "consistency", READ_LEVELS);
}
