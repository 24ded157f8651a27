import { deferred } from "../../base/index.js";
import { notLeaderOf } from "../../replication/driver/term-fence.js";
import { COORDINATE_ACTION } from "../../replication/driver/write-gate.js";
import { ReplicationError } from "../../replication/errors.js";
import { type Cancel, delay } from "../../runtime/index.js";
import type { CommandOptions } from "../../state-machine/replicated-state-machine.js";
import type { PackedResult } from "../command.js";
import { fromRejection, sqliteCodeOf } from "../errors.js";
import type { ConnectionState } from "../execution.js";
import {
  type BeginResponse,
  type GateRequest,
  lostTransaction,
  type StatementRequest,
  type StatementResponse,
} from "../gate/protocol.js";
import { ENTRY_LIMITS, SQLITE_LIMITS } from "../limits.js";
import { ownTimeZone } from "../time-zone.js";
import { parse, type SqlParams, stringify } from "../values.js";
import type { ConnectionDeps } from "./deps.js";
import { type LongCall, SilentLeader, sendLongWrite, whileLeaderWorks } from "./long-call.js";
import type { Committed } from "./types.js";

const LEADER_POLL_MS = 25;
const RESPONSE_MS = 500;
const LEADER_ERRORS = ["NO_LEADER", "NOT_LEADER", "COMMIT_UNKNOWN"];

/** A transaction that holds the leader's write lock. Its statements run on the leader. */
export class LeaderTransaction {
  /** SQLite has rolled it back, as for `OR ROLLBACK`. */
  hasEnded = false;
  readonly #deps: ConnectionDeps;
  readonly #options: CommandOptions;
  readonly #timeoutMs: number;
  #id = "";
  #isCancelled = false;
  #cancelKeepalive: Cancel | undefined;

  constructor(deps: ConnectionDeps, options: CommandOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#timeoutMs = options.timeoutMs || deps.commitTimeoutMs;
  }

  /** Waits for a leader, and then up to `waitMs` for the lock. */
  async begin(
    state: ConnectionState,
    waitMs: number,
    zone = ownTimeZone(),
  ): Promise<BeginResponse> {
    const { clock, timers, random } = this.#deps;
    const { requestId = null, timeoutMs = 0, signal } = this.#options;
    await this.#deps.beforeWrite(this.#options);
    const deadlineMs = clock.monotonicMs() + this.#timeoutMs;
    for (;;) {
      if (this.#isCancelled || signal?.aborted) throw lostTransaction("its caller cancelled it");
      this.#checkTerm();
      const id = Buffer.from(random.bytes(12)).toString("base64");
      this.#id = id;
      this.#keepAlive(id);
      try {
        const request = { kind: "begin", id, state, zone, waitMs, timeoutMs, requestId } as const;
        return await this.#request(request, Math.max(this.#timeoutMs, waitMs + RESPONSE_MS));
      } catch (error) {
        if (!(error instanceof ReplicationError && LEADER_ERRORS.includes(error.code))) throw error;
        if (error.code === "COMMIT_UNKNOWN") this.#release();
        if (clock.monotonicMs() >= deadlineMs) {
          const hint = "find the cause: nornicctl explain leader";
          const message = "the transaction did not begin, because no leader responded";
          throw new ReplicationError("NO_LEADER", message, { hint }, { cause: error });
        }
      }
      await delay(timers, LEADER_POLL_MS);
    }
  }

  async execute(
    kind: StatementRequest["kind"],
    sql: string,
    values: SqlParams = [],
    rowsMax?: number,
  ): Promise<PackedResult> {
    const params = stringify(values);
    if (Buffer.byteLength(sql) + Buffer.byteLength(params) > ENTRY_LIMITS.resultBytesMax) {
      const message = "the statement was not run: with blobs in base64, it exceeds 16 MiB";
      throw new ReplicationError("TOO_LARGE", message);
    }
    const request = { kind, id: this.#id, sql, params, ...(rowsMax && { rowsMax }) };
    const response = await whileLeaderWorks(this.#deps, this.#longCall(this.#options), (options) =>
      this.#request<StatementResponse>(request, options.timeoutMs || this.#timeoutMs, options),
    ).catch((error: Error) => {
      // Whether the statement ran is unknown, so the transaction must not commit.
      if (sqliteCodeOf(fromRejection(error as ReplicationError)) === "SQLITE_ABORT_ROLLBACK")
        throw error;
      throw lostTransaction(error instanceof SilentLeader ? error.silence : error.message);
    });
    if (typeof response === "string") return parse(response) as PackedResult;
    this.hasEnded = response.hasEnded;
    throw fromRejection(response);
  }

  /** The request id lets a new leader report a commit whose response was lost. */
  async commit(result: unknown, options: CommandOptions): Promise<Committed> {
    const { sender } = this.#deps;
    const data = sender.encode(["commit", result]);
    const receipt = await sendLongWrite(this.#deps, this.#longCall(options), data, {
      transaction: this.#id,
    });
    if (!receipt.replayed) this.#id = "";
    return receipt;
  }

  /** Rolls back unless it has committed, and ends a wait for the lock. */
  end(): void {
    this.#isCancelled = true;
    this.#cancelKeepalive?.();
    this.#release();
  }

  /** The fence would refuse the commit. Until then, the transaction would hold another leader's lock. */
  #checkTerm(): void {
    const { replicator } = this.#deps;
    const { term } = this.#options;
    if (term === undefined) return;
    const leaderId = replicator.leaderId();
    if (leaderId !== null && leaderId !== replicator.nodeId()) throw notLeaderOf(term);
  }

  #longCall(options: CommandOptions): LongCall {
    return { id: this.#id, options, extraMs: 0, isAbandoned: () => this.#isCancelled };
  }

  #keepAlive(id: string): void {
    const { keepaliveMs, silentMs } = SQLITE_LIMITS;
    this.#cancelKeepalive?.();
    this.#cancelKeepalive = this.#deps.timers.after(keepaliveMs, async () => {
      const isOpen = await this.#request({ kind: "keepalive", id }, silentMs / 3).catch(
        ({ code }: ReplicationError) => LEADER_ERRORS.includes(code),
      );
      if (isOpen && this.#id === id && !this.#options.signal?.aborted) this.#keepAlive(id);
    });
  }

  #release(): void {
    if (this.#id === "") return;
    const timeoutMs = this.#deps.commitTimeoutMs;
    const request: GateRequest = { kind: "rollback", id: this.#id };
    this.#id = "";
    // If the request is lost, the lock expires.
    this.#deps.replicator.order(COORDINATE_ACTION, { request, timeoutMs }).catch(() => {});
  }

  /** A former leader may never respond, so a new one ends the wait. */
  #request<T>(request: GateRequest, timeoutMs: number, { signal } = this.#options): Promise<T> {
    const { replicator } = this.#deps;
    const response = deferred<unknown>();
    const unsubscribe = replicator.onEvent((event) => {
      if (event.kind === "leader" && event.leaderId !== null)
        response.reject(new ReplicationError("COMMIT_UNKNOWN", "the leader changed"));
    });
    replicator
      .order(COORDINATE_ACTION, { request, timeoutMs }, { timeoutMs, signal })
      .then(response.resolve, response.reject);
    return response.promise.finally(unsubscribe) as Promise<T>;
  }
}
