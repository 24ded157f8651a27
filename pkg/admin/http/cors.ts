import type { FastifyReply, FastifyRequest } from "fastify";
import type { OriginGuard } from "./origin-guard.js";

const EXPOSED = "ETag, Location, Nornic-Bookmark, Nornic-Served-By, Retry-After";
const PREFLIGHT_SECONDS = "600";

/** Adds CORS headers for the configured origins. */
export class Cors {
  readonly #guard: OriginGuard;

  constructor(guard: OriginGuard) {
    this.#guard = guard;
  }

  /** Adds the CORS headers common to all responses, including preflight responses. */
  addHeaders(request: FastifyRequest, reply: FastifyReply): void {
    const { origin } = request.raw.headers;
    reply.header("vary", "Origin");
    if (origin === undefined || !this.#guard.isConfiguredOrigin(origin)) return;
    reply
      .header("access-control-allow-origin", origin)
      .header("access-control-expose-headers", EXPOSED);
  }

  /** Adds the headers specific to a preflight response. */
  addPreflightHeaders(
    request: FastifyRequest,
    reply: FastifyReply,
    methods: readonly string[],
  ): void {
    const { headers } = request.raw;
    const requestedHeaders = headers["access-control-request-headers"];
    if (headers.origin === undefined || !this.#guard.isConfiguredOrigin(headers.origin)) return;
    reply
      .header("access-control-allow-methods", methods.join(", "))
      .header("access-control-max-age", PREFLIGHT_SECONDS);
    if (requestedHeaders !== undefined)
      reply.header("access-control-allow-headers", requestedHeaders);
  }
}
