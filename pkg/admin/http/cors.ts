import type { FastifyReply } from "fastify";
import type { OriginGuard } from "./origin-guard.ts";

const EXPOSED = "ETag, Location, Nornic-Bookmark, Nornic-Served-By, Retry-After";
const PREFLIGHT_SECONDS = "600";

/** Adds the CORS headers common to all responses, including preflight responses. */
export function addCorsHeaders(guard: OriginGuard, reply: FastifyReply): void {
  const { origin } = reply.request.raw.headers;
  reply.header("vary", "Origin");
  if (origin === undefined || !guard.isConfiguredOrigin(origin)) return;
  reply
    .header("access-control-allow-origin", origin)
    .header("access-control-expose-headers", EXPOSED);
}

export function addPreflightHeaders(guard: OriginGuard, reply: FastifyReply, allow: string): void {
  const { origin, "access-control-request-headers": requested } = reply.request.raw.headers;
  if (origin === undefined || !guard.isConfiguredOrigin(origin)) return;
  reply
    .header("access-control-allow-methods", allow)
    .header("access-control-max-age", PREFLIGHT_SECONDS);
  if (requested !== undefined) reply.header("access-control-allow-headers", requested);
}
