import type { FastifyInstance } from "fastify";
import type { JsonValue } from "../../../base/index.js";
import { ReplicationError, toBookmark } from "../../../service/index.js";
import {
  type Notice,
  type Queries,
  QueryError,
  type QueryResult,
  type QueryTransaction,
  toNotification,
} from "../../../session/index.js";
import type { HttpContext } from "../context.js";
import { orRevocation } from "../principal.js";
import { sendJsonText } from "../response.js";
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
import { neo4jRow } from "./plain-json.js";
import { AFFINITY, type Body, ExplicitTransactions } from "./transactions.js";
import { TYPED_JSON, toTyped } from "./typed-json.js";

const BODY = object({
  ...STATEMENT,
  accessMode: { enum: ["Read", "Write", "READ", "WRITE"], description: "Case-insensitive." },
  includeCounters: {},
  maxExecutionTime: { type: "number", description: "Transaction timeout in seconds." },
});
const ROWS = { kind: "json", jsonFormat: "exact" } as const;
const URL = "/db/:name/query/v2";

/** Registers Neo4j's Query API: autocommit statements and explicit transactions. */
export function addNeo4jRoutes(app: FastifyInstance, context: HttpContext, queries: Queries): void {
  const transactions = new ExplicitTransactions(context, queries);
  const add = (
    method: Route["method"],
    path: string,
    summary: string,
    handler: (call: RouteCall, parsed: StatementRequest) => Promise<Body>,
  ) =>
    addRoute(app, context, {
      method,
      url: URL + path,
      tag: "graph",
      role: "read",
      summary,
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
    return { ...data, bookmarks: [toBookmark(handler.bookmark)] };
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
        return { ...data, bookmarks: [toBookmark(await transaction.commit())] };
      }),
  );
  add("DELETE", "/tx/:id", "Roll back the transaction", (call) =>
    transactions.use(call, async (transaction) => {
      await transaction.rollback();
      return {};
    }),
  );
}

const DATABASES = new Set(["neo4j", "nornic"]);

/**
 * Runs a handler and sends its response. Query errors use Neo4j's format; cluster errors remain
 * problem documents.
 */
async function respond(
  context: HttpContext,
  call: RouteCall,
  isOptional: boolean,
  handler: (call: RouteCall, parsed: StatementRequest) => Promise<Body>,
): Promise<void> {
  const { request, reply } = call;
  const { name } = request.params as { readonly name: string };
  const type = request.raw.headers.accept?.includes(TYPED_JSON) === true ? TYPED_JSON : undefined;
  try {
    if (!DATABASES.has(name)) {
      const message = `Database "${name}" does not exist; the only database is neo4j`;
      throw new QueryError("Neo.ClientError.Database.DatabaseNotFound", message);
    }
    const isTyped = request.raw.headers["content-type"]?.startsWith(TYPED_JSON) === true;
    const parsed = parseStatementRequest(request, isTyped ? "typed" : "readable", isOptional);
    const body = await handler(call, parsed);
    sendJsonText(reply, request.method === "DELETE" ? 200 : 202, JSON.stringify(body), type);
  } catch (thrown) {
    const error = orRevocation(context, request, toHttpError(thrown));
    if (error instanceof ReplicationError && error.details.field === "impersonatedUser") {
      const errors = [{ code: "Neo.ClientError.Security.Forbidden", message: error.message }];
      sendJsonText(reply, 403, JSON.stringify({ errors }));
      return;
    }
    if (!(error instanceof ReplicationError && error.details.field === "statement")) throw error;
    const { hint: code } = error.details;
    const status = code === "Neo.ClientError.Request.Invalid" ? 404 : 400;
    sendJsonText(reply, status, JSON.stringify({ errors: [{ code, message: error.message }] }));
  }
}

function notificationOf(notice: Notice) {
  const { status: gqlStatus, statusText: _, ...notification } = toNotification(notice);
  return { ...notification, gqlStatus };
}

async function dataOf(context: HttpContext, { request }: RouteCall, handler: QueryResult) {
  const { rows, summary } = await allRows(handler, context);
  const isTyped = request.raw.headers.accept?.includes(TYPED_JSON) === true;
  const values = rows.map((row) =>
    isTyped ? (JSON.parse(row) as JsonValue[]).map(toTyped) : neo4jRow(JSON.parse(row)),
  );
  const { includeCounters } = request.body as { readonly includeCounters?: unknown };
  return {
    data: { fields: handler.columns, values },
    ...(includeCounters === true ? { counters: summary.counters } : {}),
    ...(summary.notices.length > 0 ? { notifications: summary.notices.map(notificationOf) } : {}),
  };
}
