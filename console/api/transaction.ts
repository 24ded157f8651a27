import { cancellable, findTagged } from "./cancellation.ts";
import { type Api, ApiError, problemOf, RESPONSE_TIMEOUT_MS, unreachable } from "./client.ts";
import { newRequestId, type QueryRequest, readRows } from "./query.ts";
import { type QueryResult, ResultReader } from "./result-reader.ts";
import { fromTyped, type Typed, toTypedMap } from "./typed-json.ts";
import type { PlanStep } from "./types.ts";

const BEGIN = "db/neo4j/query/v2/tx";
const TYPED_JSON = "application/vnd.neo4j.query";
const AFFINITY = "neo4j-cluster-affinity";

interface Operator {
  readonly operatorType: string;
  readonly arguments: { readonly Details: string; readonly EstimatedRows?: number };
  readonly records?: number;
  readonly dbHits?: number;
  readonly children: readonly Operator[];
}

interface TransactionResponse {
  readonly transaction: { readonly id: string; readonly expires: string };
}

interface StatementResponse extends Partial<TransactionResponse> {
  readonly data: { readonly fields: readonly string[]; readonly values: readonly Typed[][] };
  readonly counters: Readonly<Record<string, number | boolean>>;
  readonly notifications?: readonly { readonly description: string }[];
  readonly queryPlan?: Operator;
  readonly profiledQueryPlan?: Operator;
}

/** An explicit transaction of the Query API. Any failure rolls it back. */
export class ExplicitTransaction {
  /** `abandoned`: it will not commit, but the node has not confirmed its rollback. */
  state: "open" | "committed" | "rolled back" | "abandoned" | "outcome unknown" = "open";
  /** The node has ended it. It stays `open`, so that the next statement fails instead of committing alone. */
  hasEnded = false;
  readonly tag: string;
  /** Set by the commit. */
  bookmark: string | undefined;
  /** When the server rolls the transaction back if it stays idle, in ISO 8601. */
  expires: string;
  readonly #api: Api;
  readonly #path: string;
  readonly #headers: Readonly<Record<string, string>>;

  private constructor(
    api: Api,
    { transaction }: TransactionResponse,
    affinity: string,
    tag: string,
  ) {
    this.tag = tag;
    this.expires = transaction.expires;
    this.#api = api;
    this.#path = `${BEGIN}/${transaction.id}`;
    this.#headers = { [AFFINITY]: affinity, accept: TYPED_JSON, "content-type": TYPED_JSON };
  }

  static async begin(
    api: Api,
    bookmark: string | undefined,
    signal: AbortSignal,
  ): Promise<ExplicitTransaction> {
    const body = JSON.stringify({ bookmarks: bookmark === undefined ? [] : [bookmark] });
    const tag = newRequestId();
    try {
      const response = await api.send(`${BEGIN}?tag=${tag}`, { method: "POST", body, signal });
      const begun = await bodyOf<TransactionResponse>(response);
      return new ExplicitTransaction(api, begun, response.headers.get(AFFINITY) ?? "", tag);
    } catch (error) {
      throw notApplied(error);
    }
  }

  /** What has become of its writes. */
  get outcome(): ExplicitTransaction["state"] {
    return this.state === "open" && this.hasEnded ? "rolled back" : this.state;
  }

  /** @throws ApiError, also if `signal` aborts the statement */
  async run({ statement, parameters }: QueryRequest, signal: AbortSignal): Promise<QueryResult> {
    const request = { statement, parameters: toTypedMap(parameters), includeCounters: true };
    const response = await this.#continue<StatementResponse>(request, signal).catch(
      async (error: unknown) => {
        // That error describes the typed JSON, which the user has not written. `/query` names the value.
        if (problemOf(error).field === "parameters")
          await readRows(this.#api, "RETURN 1", parameters).catch((own) =>
            Promise.reject(notApplied(own)),
          );
        throw error;
      },
    );
    this.expires = response.transaction?.expires ?? this.expires;
    return resultOf(response);
  }

  async commit(cancellation: AbortSignal): Promise<void> {
    // "Not found" from a resent commit leaves the outcome unknown. From this request, it does not.
    await this.#continue({}, cancellation);
    try {
      const { bookmarks } = await cancellable(this.#api, this.tag, cancellation, (connection) =>
        this.#post<{ bookmarks: string[] }>("/commit", {}, connection),
      );
      this.state = "committed";
      this.bookmark = bookmarks[0];
    } catch (error) {
      const problem = problemOf(error);
      const outcome = problem.code === "NOT_FOUND" ? "unknown" : problem.outcome;
      this.state = outcome === "not_applied" ? "rolled back" : "outcome unknown";
      throw new ApiError({ ...problem, outcome });
    }
  }

  /** @throws ApiError unless the node confirms that the transaction has ended */
  async rollback(): Promise<void> {
    const headers = { [AFFINITY]: this.#headers[AFFINITY]! };
    const signal = AbortSignal.timeout(RESPONSE_TIMEOUT_MS);
    // With `keepalive`, the request outlives a page that is closing.
    await this.#api
      .send(this.#path, { method: "DELETE", headers, keepalive: true, signal })
      .catch((error) => {
        const problem = problemOf(error);
        // The other request is one that this page has aborted, which ends the transaction too.
        if (problem.code === "NOT_FOUND" || problem.hint?.endsWith("AccessedConcurrently")) return;
        const hint = "The node may still hold the transaction and its locks.";
        throw new ApiError({ ...problem, hint, outcome: "not_applied" });
      });
    this.state = "rolled back";
  }

  /** Never rejects: if the rollback fails, the idle timeout ends the transaction. */
  async abandon(): Promise<void> {
    if (this.state !== "open") return;
    this.state = "abandoned";
    await this.rollback().catch(() => {});
  }

  /** Sets `hasEnded` from the listing, because a request would reset the idle timeout. */
  async check(): Promise<void> {
    const { own, isComplete } = await findTagged(this.#api, this.tag);
    this.hasEnded ||= own === undefined && isComplete;
  }

  async #continue<T>(request: object, signal: AbortSignal): Promise<T> {
    try {
      return await this.#post<T>("", request, signal);
    } catch (error) {
      await this.abandon();
      throw notApplied(error);
    }
  }

  async #post<T>(suffix: string, request: object, signal: AbortSignal): Promise<T> {
    // A browser or proxy may resend a request, which must not run its statement twice.
    const headers = { ...this.#headers, "idempotency-key": newRequestId() };
    const init = { method: "POST", headers, body: JSON.stringify(request), signal };
    return bodyOf(await this.#api.send(this.#path + suffix, init));
  }
}

const bodyOf = <T>(response: Response): Promise<T> =>
  response.json().catch(() => Promise.reject(unreachable(true)));

/** Only a commit applies anything, whatever happened to an earlier request. */
const notApplied = (error: unknown): ApiError =>
  new ApiError({ ...problemOf(error), outcome: "not_applied" });

function resultOf(response: StatementResponse): QueryResult {
  const { data, counters, notifications = [] } = response;
  const plan = response.profiledQueryPlan ?? response.queryPlan;
  const counts = Object.entries(counters).filter(
    (entry): entry is [string, number] => typeof entry[1] === "number",
  );
  const result = new ResultReader();
  result.columns = data.fields;
  for (const row of data.values) result.push(`${JSON.stringify(row.map(fromTyped))}\n`);
  result.summary = {
    counters: Object.fromEntries(counts),
    notices: notifications,
    ...(plan && { plan: planOf(plan) }),
  };
  return result;
}

function planOf(step: Operator): PlanStep {
  const { Details: details, EstimatedRows: estimatedRows } = step.arguments;
  return {
    operator: step.operatorType,
    details,
    ...(estimatedRows !== undefined && { estimatedRows }),
    ...(step.records !== undefined && { rows: step.records, dbHits: step.dbHits ?? 0 }),
    children: step.children.map(planOf),
  };
}
