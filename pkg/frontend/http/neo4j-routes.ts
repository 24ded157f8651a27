import type { FastifyInstance } from "fastify";
import type { JsonValue } from "../../base/index.js";
import { ReplicationError, toBookmark } from "../../service/index.js";
import {
  type Notice,
  type Queries,
  QueryError,
  type QueryResult,
  type QueryTransaction,
  toNotification,
} from "../../session/index.js";
import { sendText } from "./answer.js";
import type { HttpContext } from "./context.js";
import { neo4jRow } from "./neo4j-json.js";
import { AFFINITY, type Body, SharedTransactions } from "./neo4j-transactions.js";
import { TYPED, toTyped } from "./neo4j-typed.js";
import { orRevocation } from "./principal.js";
import { addRoute, type Call, type Route } from "./route.js";
import { ANY, object } from "./schemas.js";
import {
  type Asked,
  allRows,
  patiently,
  STATEMENT,
  toAsked,
  toHttpError,
  transactionOptions,
} from "./statements.js";

const BODY = object({
  ...STATEMENT,
  accessMode: { enum: ["Read", "Write", "READ", "WRITE"], description: "Case-insensitive." },
  includeCounters: {},
  maxExecutionTime: { type: "number", description: "Transaction timeout in seconds." },
});
const ROWS = { kind: "json", face: "exact" } as const;
const URL = "/db/:name/query/v2";

/** Registers Neo4j's Query API: autocommit statements and explicit transactions. */
export function addNeo4jRoutes(app: FastifyInstance, context: HttpContext, queries: Queries): void {
  const transactions = new SharedTransactions(context, queries);
  const add = (
    method: Route["method"],
    path: string,
    summary: string,
    answer: (call: Call, asked: Asked) => Promise<Body>,
  ) =>
    addRoute(app, context, {
      method,
      url: URL + path,
      tag: "graph",
      need: "read",
      summary,
      ...(method === "POST" ? { body: BODY } : {}),
      ...(path === "" ? {} : { headers: { [AFFINITY]: { type: "string" } } }),
      answers: { [method === "POST" ? 202 : 200]: ANY },
      handle: (call) => patiently(call, context, () => told(context, call, path !== "", answer)),
    });
  const run = async (transaction: QueryTransaction, call: Call, asked: Asked) => {
    if (asked.statement === "") return {};
    const result = await transaction.run(asked.statement, asked.parameters, ROWS);
    // A read request within a write transaction. The error rolls the transaction back.
    if (asked.readOnly && result.type !== "r") {
      const message = "Writing is not allowed in read access mode; the transaction was rolled back";
      throw new QueryError("Neo.ClientError.Statement.AccessMode", message);
    }
    return dataOf(context, call, result);
  };

  add("POST", "", "Run a statement, as in Neo4j's Query API", async (call, asked) => {
    const options = transactionOptions(context, call, asked);
    const answer = await queries.run(asked.statement, asked.parameters, ROWS, options);
    const data = await dataOf(context, call, answer).catch((error: unknown) => {
      throw answer.withOutcome(error);
    });
    return { ...data, bookmarks: [toBookmark(answer.bookmark)] };
  });
  add("POST", "/tx", "Begin an explicit transaction", (call, asked) =>
    transactions.begin(call, asked, (transaction) => run(transaction, call, asked)),
  );
  add(
    "POST",
    "/tx/:id",
    "Run a statement in the transaction, or reset its idle timeout",
    (call, asked) => transactions.use(call, (transaction) => run(transaction, call, asked)),
  );
  add(
    "POST",
    "/tx/:id/commit",
    "Commit the transaction, after an optional final statement",
    (call, asked) =>
      transactions.use(call, async (transaction) => {
        const data = await run(transaction, call, asked);
        return { ...data, bookmarks: [toBookmark(await transaction.commit())] };
      }),
  );
  add("DELETE", "/tx/:id", "Roll back the transaction", (call) =>
    transactions.use(call, async (transaction) => {
      transaction.rollback();
      return {};
    }),
  );
}

const DATABASES = new Set(["neo4j", "nornic"]);

/**
 * Runs a handler and sends its response. Query errors use Neo4j's format; cluster errors remain
 * problem documents.
 */
async function told(
  context: HttpContext,
  call: Call,
  isOptional: boolean,
  answer: (call: Call, asked: Asked) => Promise<Body>,
): Promise<void> {
  const { request, reply } = call;
  const { name } = request.params as { readonly name: string };
  const type = request.raw.headers.accept?.includes(TYPED) === true ? TYPED : undefined;
  try {
    if (!DATABASES.has(name)) {
      const message = `Database "${name}" does not exist; the only database is neo4j`;
      throw new QueryError("Neo.ClientError.Database.DatabaseNotFound", message);
    }
    const isTyped = request.raw.headers["content-type"]?.startsWith(TYPED) === true;
    const asked = toAsked(request, isTyped ? "typed" : "readable", isOptional);
    const body = await answer(call, asked);
    sendText(reply, request.method === "DELETE" ? 200 : 202, JSON.stringify(body), type);
  } catch (thrown) {
    const error = orRevocation(context, request, toHttpError(thrown));
    if (error instanceof ReplicationError && error.details.field === "impersonatedUser") {
      const errors = [{ code: "Neo.ClientError.Security.Forbidden", message: error.message }];
      sendText(reply, 403, JSON.stringify({ errors }));
      return;
    }
    if (!(error instanceof ReplicationError && error.details.field === "statement")) throw error;
    const { hint: code } = error.details;
    const status = code === "Neo.ClientError.Request.Invalid" ? 404 : 400;
    sendText(reply, status, JSON.stringify({ errors: [{ code, message: error.message }] }));
  }
}

function notificationOf(notice: Notice) {
  const { status: gqlStatus, statusText: _, ...notification } = toNotification(notice);
  return { ...notification, gqlStatus };
}

async function dataOf(context: HttpContext, { request }: Call, answer: QueryResult) {
  const { rows, summary } = await allRows(answer, context);
  const isTyped = request.raw.headers.accept?.includes(TYPED) === true;
  const values = rows.map((row) =>
    isTyped ? (JSON.parse(row) as JsonValue[]).map(toTyped) : neo4jRow(JSON.parse(row)),
  );
  const { includeCounters } = request.body as { readonly includeCounters?: unknown };
  return {
    data: { fields: answer.columns, values },
    ...(includeCounters === true ? { counters: summary.counters } : {}),
    ...(summary.notices.length > 0 ? { notifications: summary.notices.map(notificationOf) } : {}),
  };
}
