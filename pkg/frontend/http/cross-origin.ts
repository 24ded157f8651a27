import type { FastifyReply, FastifyRequest } from "fastify";
import type { OriginGuard } from "../socket/index.js";

const EXPOSED = "ETag, Location, Nornic-Bookmark, Nornic-Served-By, Retry-After";
const PREFLIGHT_SECONDS = "600";

/** Lets pages of other origins read answers, as far as a setting names those origins. */
export class CrossOrigin {
  readonly #guard: OriginGuard;

  constructor(guard: OriginGuard) {
    this.#guard = guard;
  }

  /** Marks an answer; also one that a browser asks for ahead of the request it is about. */
  mark(request: FastifyRequest, reply: FastifyReply): void {
    const { origin } = request.raw.headers;
    reply.header("vary", "Origin");
    if (origin === undefined || !this.#guard.isConfiguredOrigin(origin)) return;
    reply
      .header("access-control-allow-origin", origin)
      .header("access-control-expose-headers", EXPOSED);
  }

  /** What a browser asks before it sends a request with a method or headers of its own. */
  answerPreflight(request: FastifyRequest, reply: FastifyReply, methods: readonly string[]): void {
    const { headers } = request.raw;
    const asked = headers["access-control-request-headers"];
    if (headers.origin === undefined || !this.#guard.isConfiguredOrigin(headers.origin)) return;
    reply
      .header("access-control-allow-methods", methods.join(", "))
      .header("access-control-max-age", PREFLIGHT_SECONDS);
    if (asked !== undefined) reply.header("access-control-allow-headers", asked);
  }
}
