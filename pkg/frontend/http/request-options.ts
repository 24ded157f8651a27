import type { FastifyRequest } from "fastify";
import { DURABILITIES, type ReadOptions, type WriteOptions } from "../../service/index.js";
import type { HttpContext } from "./context.js";
import { consistency, invalid, oneOf, type Query, text, timeout, whole } from "./query.js";

export function writeOptions(
  context: HttpContext,
  request: FastifyRequest,
  query: Query,
  requestId = idempotencyKey(request),
): WriteOptions {
  return {
    requestId,
    timeoutMs: timeout(query, context.service.limits.timeoutMsMax),
    durability: oneOf(query, "durability", DURABILITIES),
    signal: context.signals.of(request),
  };
}

export function readOptions(
  context: HttpContext,
  request: FastifyRequest,
  query: Query,
): ReadOptions {
  return {
    level: consistency(query),
    after: text(query, "after"),
    maxLagEntries: whole(query, "maxLag", { min: 0, max: Number.MAX_SAFE_INTEGER }),
    timeoutMs: timeout(query, context.service.limits.timeoutMsMax),
    signal: context.signals.of(request),
  };
}

/** @returns the header, which may stand there once */
export function single(request: FastifyRequest, name: string): string | undefined {
  const value = request.raw.headers[name];
  if (value === undefined || typeof value === "string") return value;
  throw invalid(name, "it may stand there once");
}

/**
 * The header `Idempotency-Key`, bare or as a structured field, which is in quotes: both are the same
 * key, and the one that `requestId` names in a body.
 */
export function idempotencyKey(request: FastifyRequest): string | undefined {
  const given = single(request, "idempotency-key")?.trim();
  const quoted = /^"((?:[^"\\]|\\["\\])*)"$/.exec(given ?? "");
  return quoted === null ? given : quoted[1]!.replace(/\\(.)/g, "$1");
}

/** Versions that a header of ETags names, or any. */
export type ETags = "any" | readonly number[];

/**
 * What a write is only to be done on: `If-Match: "12"` or a list asks for one of those versions,
 * `If-Match: *` that it exists, `If-None-Match: *` that it does not. A proxy that compresses makes
 * an ETag weak (`W/"12"`); as ours are versions, that takes nothing from them.
 */
export function expectation(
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
    throw invalid("if-match", 'one ETag of ours is needed, such as "12", or *');
  }
  if (noneMatch === "any") return { exists: false };
  throw invalid("if-none-match", "only * is accepted when writing");
}

/** Whether a reader has that version already. */
export function isKnown(request: FastifyRequest, version: number): boolean {
  const known = etags(request, "if-none-match");
  return known === "any" || known?.includes(version) === true;
}

export function toETag(version: number): string {
  return `"${version}"`;
}

/** ETags of others name no version of ours; they are never the one. */
function etags(request: FastifyRequest, name: "if-match" | "if-none-match"): ETags | undefined {
  const header = request.raw.headers[name];
  if (header === undefined) return undefined;
  if (header.trim() === "*") return "any";
  return [...header.matchAll(/(?:W\/)?"([^"]*)"/g)].map(([, tag]) =>
    /^\d{1,15}$/.test(tag!) ? Number(tag) : NO_VERSION,
  );
}

/** No log gets that far. */
const NO_VERSION = Number.MAX_SAFE_INTEGER;
