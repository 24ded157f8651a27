import type { FastifyInstance } from "fastify";
import type { Dialect } from "../../../../admin/http/dialect.ts";
import { orRevocation } from "../../../../admin/http/principal.ts";
import { sendVerbatim } from "../../../../admin/http/response.ts";
import { addRoute, type Route, type RouteCall } from "../../../../admin/http/route.ts";
import { ANY, object } from "../../../../admin/http/schemas.ts";
import { invalid } from "../../../../admin/invalid-field.ts";
import { ValueError, type ValueMap } from "../../../../storage/values/index.ts";
import type { ReplicationError } from "../../../service/index.ts";
import { type DatabaseName, databaseNamed, type Queries } from "../../../session/index.ts";
import type { HttpContext } from "../database-context.ts";
import {
  parseStatementRequest,
  STATEMENT,
  type StatementRequest,
  TAG_QUERY,
  toHttpError,
  transactionOptions,
  withoutSocketTimeout,
} from "../statements.ts";
import { errorFields, statusOf } from "./errors.ts";
import { parseRequestBody } from "./request-body.ts";
import { type Body, dataOf, type ResultShape, ROWS } from "./result-body.ts";
import { AFFINITY, TransactionRouter } from "./transaction-router.ts";
import type { TransactionRequest } from "./transactions.ts";
import { TYPED_JSON } from "./typed-json.ts";
import { fromTypedMap } from "./typed-parameters.ts";

const BODY = object({
  ...STATEMENT,
  accessMode: { enum: ["Read", "Write", "READ", "WRITE"], description: "Case-insensitive." },
  includeCounters: { type: "boolean" },
  maxExecutionTime: { type: "number", description: "Transaction timeout in seconds." },
});
const URL = "/db/:name/query/v2";

type Handler = (call: RouteCall, parsed: StatementRequest) => Promise<Body>;

/** Registers Neo4j's Query API: autocommit statements and explicit transactions. */
export function addNeo4jRoutes(app: FastifyInstance, context: HttpContext, queries: Queries): void {
  const transactions = new TransactionRouter(context, queries);
  // The OpenAPI document is generated from a second instance, which never holds a transaction.
  if (!app.hasDecorator("swagger")) transactions.serveMembers();
  const add = (method: Route["method"], path: string, summary: string, handler: Handler) =>
    addRoute(app, context, {
      method,
      url: URL + path,
      tag: "graph",
      role: "read",
      summary,
      dialect: DIALECT,
      ...(method === "POST" ? { body: BODY } : {}),
      ...(path === "" ? {} : { headers: { [AFFINITY]: { type: "string" } } }),
      ...(path === "/tx" && { query: TAG_QUERY }),
      responses: { [method === "POST" ? 202 : 200]: ANY },
      handle: (call) =>
        withoutSocketTimeout(call, context, () => respond(context, call, path !== "", handler)),
    });

  add("POST", "", "Run a statement, as in Neo4j's Query API", async (call, parsed) => {
    const options = transactionOptions(context, call, parsed);
    const handler = await queries.run(parsed.statement, parsed.parameters, ROWS, options);
    const data = await dataOf(context, shapeOf(call), handler).catch((error: unknown) => {
      throw handler.withOutcome(error);
    });
    return { ...data, bookmarks: [context.service.bookmark(handler.bookmark)] };
  });
  add("POST", "/tx", "Begin an explicit transaction", (call, parsed) =>
    transactions.begin(call, parsed, shapeOf(call)),
  );
  const continuing =
    (action: TransactionRequest["action"]): Handler =>
    (call, parsed) =>
      transactions.use(call, action, parsed, shapeOf(call));
  add(
    "POST",
    "/tx/:id",
    "Run a statement in the transaction, or reset its idle timeout",
    continuing("run"),
  );
  add(
    "POST",
    "/tx/:id/commit",
    "Commit the transaction, after an optional final statement",
    continuing("commit"),
  );
  add("DELETE", "/tx/:id", "Roll back the transaction", continuing("rollback"));
}

const DIALECT: Dialect = { parseBody: parseRequestBody, errorFields };

/** `nornic` is another name of `neo4j` here. */
function databaseOf({ request }: RouteCall): DatabaseName {
  const { name } = request.params as { readonly name: string };
  return databaseNamed(name === "nornic" ? "neo4j" : name);
}

/** The media type of the response, if the client accepts typed JSON. */
function typedResponse({ request }: RouteCall): string | undefined {
  const accepted = request.raw.headers.accept?.split(",") ?? [];
  return accepted.map((type) => TYPED_JSON.exec(type.trim())?.[0]).find(Boolean);
}

function parseRequest({ request }: RouteCall, isOptional: boolean): StatementRequest {
  const isTyped = TYPED_JSON.test(request.raw.headers["content-type"] ?? "");
  const { includeCounters = null } = Object(request.body) as { readonly includeCounters?: unknown };
  if (includeCounters !== null && typeof includeCounters !== "boolean")
    throw invalid("includeCounters", "must be true or false");
  const decode = (parameters: unknown): ValueMap => {
    if (!(parameters instanceof Map)) return new Map();
    return isTyped ? fromTypedMap(parameters) : parameters;
  };
  try {
    return parseStatementRequest(request, decode, isOptional);
  } catch (error) {
    throw error instanceof ValueError ? invalid("parameters", error.message) : error;
  }
}

/**
 * Runs a handler and sends its response. Every error has Neo4j's `errors` list. One that does not
 * come from the statement also has the members of a problem document.
 */
async function respond(
  context: HttpContext,
  call: RouteCall,
  isOptional: boolean,
  handler: Handler,
): Promise<void> {
  const { request, reply } = call;
  try {
    const database = databaseOf(call);
    const { data, ...rest } = await handler(call, {
      ...parseRequest(call, isOptional),
      database,
    });
    const members = [data === undefined ? "" : `"data":${data}`, JSON.stringify(rest).slice(1, -1)];
    const text = `{${members.filter(Boolean).join(",")}}`;
    sendVerbatim(reply, request.method === "DELETE" ? 200 : 202, text, typedResponse(call));
  } catch (thrown) {
    const error = orRevocation(context, request, toHttpError(thrown));
    const status = statusOf(error);
    if (status === undefined) throw error;
    sendVerbatim(reply, status, JSON.stringify(errorFields(error as ReplicationError)));
  }
}

function shapeOf(call: RouteCall): ResultShape {
  const { includeCounters } = Object(call.request.body) as { readonly includeCounters?: unknown };
  return { isTyped: typedResponse(call) !== undefined, includeCounters: includeCounters === true };
}
