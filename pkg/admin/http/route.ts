import type {
  FastifyInstance,
  FastifyReply,
  FastifyRequest,
  FastifySchema,
  FastifyServerOptions,
  onSendHookHandler,
} from "fastify";
import { type Awaitable, andThen } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { includesRole, type Principal, type Role } from "../auth/principal.ts";
import { peerOf } from "../listeners/peer.ts";
import type { Download } from "../memory/output-memory.ts";
import { redactJson } from "../monitoring/redaction.ts";
import { originOf } from "./audit.ts";
import { admitBody } from "./body-memory.ts";
import type { AdminContext } from "./context.ts";
import { type Dialect, setDialect } from "./dialect.ts";
import { orRevocation, principalOf, setPrincipal, throwIfRevoked } from "./principal.ts";
import { checkEncoding, checkQuery, type Query } from "./query-string.ts";
import { sendProblem } from "./response.ts";
import { withDownloadMemory } from "./response-memory.ts";
import { PROBLEM_REF, type Schema } from "./schemas.ts";

export interface RouteCall {
  readonly request: FastifyRequest;
  readonly reply: FastifyReply;
  readonly query: Query;
}

/** A route: its OpenAPI description and its handler. */
export interface Route {
  readonly method: "GET" | "PUT" | "PATCH" | "DELETE" | "POST";
  readonly url: string;
  readonly tag: "graph" | "changes" | "health" | "cluster" | "admin";
  readonly summary: string;
  readonly description?: string;
  /** The minimum role. `open` requires no authentication. */
  readonly role: Role | "open";
  /** Admits any stored user, even one who must change the password. The handler authorizes them. */
  readonly admitsStoredUsers?: boolean;
  readonly query?: Readonly<Record<string, Schema>>;
  /** Ignore unknown query parameters. Some monitors add one to bypass caches. */
  readonly anyQuery?: boolean;
  readonly headers?: Readonly<Record<string, Schema>>;
  readonly body?: Schema;
  readonly responses: Readonly<Record<number, Schema>>;
  /** Media types of the responses. Defaults to `application/json`. */
  readonly responseTypes?: readonly string[];
  /** Error statuses in addition to those common to all routes. */
  readonly problems?: readonly number[];
  readonly dialect?: Dialect;
  /** The handler streams the whole store, and waits for the memory of such a download. */
  readonly download?: Download;
  /** Errors and rejections are sent as `application/problem+json`. */
  readonly handle: (call: RouteCall) => void | Promise<void>;
}

/** The routes that a listener serves. */
export interface HttpApi {
  addRoutes(app: FastifyInstance, context: AdminContext): void;
  /** The schemas that the routes refer to by name. */
  readonly schemas: readonly Schema[];
  /** Further media types of JSON request bodies. */
  readonly jsonTypes?: readonly RegExp[];
  /** Further fields of the discovery document. */
  discovery?(request: FastifyRequest): object;
}

/**
 * No-op schema compilers, which keep Fastify from loading its default ones. Requests are validated
 * by the service layer instead.
 */
export const NO_SCHEMAS = {
  compilersFactory: {
    buildValidator: () => () => () => true,
    buildSerializer: () => () => JSON.stringify,
  },
} as unknown as NonNullable<FastifyServerOptions["schemaController"]>;

const NO_QUERY: Query = {};
const COMMON_PROBLEMS = [400, 429, 503];
const BODY_PROBLEMS = [413, 415];

export function addRoute(app: FastifyInstance, context: AdminContext, route: Route): void {
  const known = Object.keys(route.query ?? {}).map((name) =>
    name.endsWith(".KEY") ? name.slice(0, -"KEY".length) : name,
  );
  const writes = route.method !== "GET";
  context.paths.add(route.method, route.url);
  const fail = (request: FastifyRequest, reply: FastifyReply, error: unknown) =>
    sendProblem(context, request, reply, orRevocation(context, request, error), writes);
  const { download } = route;
  const handle: Route["handle"] =
    download === undefined
      ? route.handle
      : (call) => withDownloadMemory(context, download, call.reply, () => route.handle(call));
  app.route({
    method: route.method,
    url: route.url,
    ...(app.hasDecorator("swagger") ? { schema: toSchema(route) } : {}),
    ...(isDiagnostic(route) && { onSend: redactForMonitors(context) }),
    onRequest: (request, reply, done) => {
      if (route.dialect !== undefined) setDialect(request, route.dialect);
      try {
        const admitting = admit(context, route, request, reply);
        if (admitting !== undefined) {
          admitting.then(
            () => done(),
            (error) => fail(request, reply, error),
          );
          return;
        }
      } catch (error) {
        fail(request, reply, error);
        return;
      }
      done();
    },
    handler: (request, reply) => {
      try {
        // The credentials may have been revoked while the body was arriving.
        throwIfRevoked(context, request);
        let query = NO_QUERY;
        const at = request.raw.url?.indexOf("?") ?? -1;
        if (at >= 0) {
          checkEncoding(request.raw.url!.slice(at + 1));
          query = request.query as Query;
          if (!route.anyQuery) checkQuery(query, known);
        }
        const running = handle({ request, reply, query });
        if (running) running.catch((error) => fail(request, reply, error));
      } catch (error) {
        fail(request, reply, error);
      }
    },
  });
}

const isDiagnostic = ({ role, method }: Route): boolean =>
  method === "GET" && (role === "open" || role === "monitor");

/** Redacts a JSON response, unless the caller may read data. */
function redactForMonitors({ authenticator }: AdminContext): onSendHookHandler {
  return (request, reply, payload, done) => {
    const role = principalOf(request)?.role ?? "none";
    const mayRead = role !== "none" && includesRole(role, "read");
    const isJson =
      typeof payload === "string" && String(reply.getHeader("content-type")).includes("json");
    if (mayRead || !isJson || authenticator.policy.kind === "none") return done(null, payload);
    const redacted = redactJson(payload);
    // Most health checks quote no data, and so need no lookup of the client's system user.
    if (redacted === payload) return done(null, payload);
    Promise.resolve(authenticator.admitsAnonymous(peerOf(request.raw.socket))).then(
      (isAdmitted) => done(null, isAdmitted ? payload : redacted),
      () => done(null, redacted),
    );
  };
}

/** @returns a promise only while a password is being verified, or a large body waits for memory */
function admit(
  context: AdminContext,
  { method, url, role, admitsStoredUsers }: Route,
  request: FastifyRequest,
  reply: FastifyReply,
): Awaitable<void> {
  if (context.closing.aborted) {
    if (role === "open") return;
    throw new ReplicationError("SHUTTING_DOWN", "this node is shutting down", {
      retryAfterMs: 1000,
    });
  }
  if (role === "open") return admitBody(context, request, reply);
  const authorize = (principal: Principal): Awaitable<void> => {
    if (!admitsStoredUsers || principal.stored === undefined)
      context.authenticator.authorize(principal, role, () => ({
        ...originOf(context, request.raw),
        action: `${method} ${url}`,
      }));
    setPrincipal(request, principal);
    // A reservation for a closed connection would never be released.
    if (!request.raw.socket.destroyed) return admitBody(context, request, reply);
  };
  return andThen(context.access.authenticate(request.raw), authorize);
}

const responseSchema = (types: readonly string[], schema: Schema) => ({
  description: "The response",
  content: Object.fromEntries(types.map((type) => [type, { schema }])),
});
const PROBLEM = {
  description: "Error; match on `code`",
  content: { "application/problem+json": { schema: PROBLEM_REF } },
};
const REDIRECT = {
  description:
    "Redirect to the leader in `Location`. Browsers and many clients drop `Authorization` on a redirect, so send it again.",
  headers: { Location: { type: "string" } },
  type: "null",
};

function toSchema(route: Route): FastifySchema {
  const params = [...route.url.matchAll(/:([a-zA-Z]+)/g)].map(([, name]) => name!);
  const problems = [...COMMON_PROBLEMS, ...(route.problems ?? [])];
  if (route.role !== "open") problems.push(401, 403);
  if (route.body) problems.push(...BODY_PROBLEMS);
  const schema: Record<string, unknown> = {
    tags: [route.tag],
    summary: route.summary,
    response: {
      ...Object.fromEntries(problems.map((status) => [status, PROBLEM])),
      ...Object.fromEntries(
        Object.entries(route.responses).map(([status, response]) => [
          status,
          responseSchema(route.responseTypes ?? ["application/json"], response),
        ]),
      ),
      ...(route.query?.redirect ? { 307: REDIRECT } : {}),
    },
  };
  if (route.description !== undefined) schema.description = route.description;
  if (route.role === "open") schema.security = [];
  if (route.body) schema.body = route.body;
  if (route.query) schema.querystring = { type: "object", properties: route.query };
  if (route.headers) schema.headers = { type: "object", properties: route.headers };
  if (params.length > 0) {
    const properties = Object.fromEntries(params.map((name) => [name, { type: "string" }]));
    schema.params = { type: "object", properties, required: params };
  }
  return schema as FastifySchema;
}
