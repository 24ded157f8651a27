import type { FastifyInstance } from "fastify";
import type { JsonValue } from "../../../base/index.js";
import { STABLE_SHAPE } from "../../../base/stable-shape.js";
import type { ReplicationError } from "../../../service/index.js";
import {
  type DatabaseName,
  databaseNamed,
  type Queries,
  QueryError,
  type QueryResult,
  type QueryTransaction,
} from "../../../session/index.js";
import { ValueError, type ValueMap } from "../../../values/index.js";
import type { HttpContext } from "../context.js";
import type { Dialect } from "../dialect.js";
import { orRevocation } from "../principal.js";
import { invalid } from "../query-string.js";
import { sendVerbatim } from "../response.js";
import { addRoute, type Route, type RouteCall } from "../route.js";
import { ANY, object } from "../schemas.js";
import {
  allRows,
  parseStatementRequest,
  STATEMENT,
  type StatementRequest,
  toHttpError,
  transactionOptions,
  withoutSocketTimeout,
} from "../statements.js";
import { errorFields, statusOf } from "./errors.js";
import { toPlainText } from "./plain-json.js";
import { parseRequestBody } from "./request-body.js";
import { summaryFields } from "./summary.js";
import { AFFINITY, type Body, ExplicitTransactions } from "./transactions.js";
import { TYPED_JSON, toTyped } from "./typed-json.js";
import { fromTypedMap } from "./typed-parameters.js";

const BODY = object({
  ...STATEMENT,
  accessMode: { enum: ["Read", "Write", "READ", "WRITE"], description: "Case-insensitive." },
  includeCounters: { type: "boolean" },
  maxExecutionTime: { type: "number", description: "Transaction timeout in seconds." },
});
const ROWS = { kind: "json", jsonFormat: "exact" } as const;
const URL = "/db/:name/query/v2";

type Handler = (call: RouteCall, parsed: StatementRequest) => Promise<Body>;

/** Registers Neo4j's Query API: autocommit statements and explicit transactions. */
export function addNeo4jRoutes(app: FastifyInstance, context: HttpContext, queries: Queries): void {
  const transactions = new ExplicitTransactions(context, queries);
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
      responses: { [method === "POST" ? 202 : 200]: ANY },
      handle: (call) =>
        withoutSocketTimeout(call, context, () => respond(context, call, path !== "", handler)),
    });
  const run = async (transaction: QueryTransaction, call: RouteCall, parsed: StatementRequest) => {
    if (parsed.statement === "") return {};
    const result = await transaction.run(parsed.statement, parsed.parameters, ROWS);
    // A read-only request must not write, even in a write transaction. Throwing here rolls the
    // transaction back.
    if (parsed.readOnly && result.type !== "r") {
      const message = "Writing is not allowed in read access mode; the transaction was rolled back";
      throw new QueryError("Neo.ClientError.Statement.AccessMode", message);
    }
    return dataOf(context, call, result);
  };

  add("POST", "", "Run a statement, as in Neo4j's Query API", async (call, parsed) => {
    const options = transactionOptions(context, call, parsed);
    const handler = await queries.run(parsed.statement, parsed.parameters, ROWS, options);
    const data = await dataOf(context, call, handler).catch((error: unknown) => {
      throw handler.withOutcome(error);
    });
    return { ...STABLE_SHAPE, ...data, bookmarks: [context.service.bookmark(handler.bookmark)] };
  });
  add("POST", "/tx", "Begin an explicit transaction", (call, parsed) =>
    transactions.begin(call, parsed, (transaction) => run(transaction, call, parsed)),
  );
  add(
    "POST",
    "/tx/:id",
    "Run a statement in the transaction, or reset its idle timeout",
    (call, parsed) => transactions.use(call, (transaction) => run(transaction, call, parsed)),
  );
  add(
    "POST",
    "/tx/:id/commit",
    "Commit the transaction, after an optional final statement",
    (call, parsed) =>
      transactions.use(call, async (transaction) => {
        const data = await run(transaction, call, parsed);
        return { ...data, bookmarks: [context.service.bookmark(await transaction.commit())] };
      }),
  );
  add("DELETE", "/tx/:id", "Roll back the transaction", (call) =>
    transactions.use(call, async (transaction) => {
      await transaction.rollback();
      return {};
    }),
  );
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
      ...STABLE_SHAPE,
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

async function dataOf(context: HttpContext, call: RouteCall, result: QueryResult): Promise<Body> {
  const { rows, summary } = await allRows(result, context);
  const isTyped = typedResponse(call) !== undefined;
  const values = rows.map((text) => {
    const row = JSON.parse(text) as JsonValue[];
    return isTyped ? JSON.stringify(row.map(toTyped)) : toPlainText(row);
  });
  const { includeCounters } = call.request.body as { readonly includeCounters?: unknown };
  return {
    data: `{"fields":${JSON.stringify(result.columns)},"values":[${values.join(",")}]}`,
    ...summaryFields(summary, includeCounters === true),
  };
}
