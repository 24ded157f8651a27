import { invariant } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { notLeaderOf } from "../../replication/mode/term-fence.ts";
import { COORDINATE_ACTION } from "../../replication/mode/write-gate.ts";
import { type Cancel, delay } from "../../runtime/index.ts";
import type { CommandOptions } from "../../state-machine/replicated-state-machine.ts";
import type { Committed } from "../api/connection.ts";
import { fromRejection, sqliteCodeOf } from "../errors.ts";
import { ownTimeZone } from "../file/time-zone.ts";
import type { PackedResult } from "../format/command.ts";
import type { ConnectionState } from "../format/execution.ts";
import {
  type BeginRequest,
  type BeginResponse,
  type GateRequest,
  type Grant,
  type KeepaliveResponse,
  type LocalBegin,
  type LocalStatement,
  lostResponse,
  lostTransaction,
  type StatementRequest,
  type StatementResponse,
} from "../format/gate-protocol.ts";
import type { TimeZone } from "../format/time-zone.ts";
import { ENTRY_LIMITS, SQLITE_LIMITS } from "../limits.ts";
import { pack, parse, type SqlParams, stringify } from "../values.ts";
import type { ConnectionDeps } from "./deps.ts";
import { type LongCall, SilentLeader, sendLongWrite, whileLeaderWorks } from "./long-call.ts";

const LEADER_POLL_MS = 25;
const RESPONSE_MS = 500;
const LEADER_ERRORS = ["NO_LEADER", "NOT_LEADER", "COMMIT_UNKNOWN"];

export interface LockOptions {
  readonly state: ConnectionState;
  readonly waitMs: number;
  readonly zone?: TimeZone | undefined;
  /** Given if it reads a snapshot, so that no writer is involved before the next `begin`. */
  readonly yieldable?: Yieldable | undefined;
}

export interface Yieldable {
  /** It does not wait for a leader. */
  readonly isOptional: boolean;
  /** The lock is lost, or another connection has waited long enough for it. */
  onRequest(): void;
}

interface Granted {
  readonly name: "granted";
  readonly begin: LocalBegin;
  readonly isRemote: boolean;
}

interface Local {
  readonly name: "local";
  readonly isRemote: boolean;
  /** The writer's `StatementCounter` at the start, and at the last report to the gate. */
  readonly startCount: number;
  reportedCount: number;
}

/** Where the statements run. `lost`: the gate has ended the lock of a local transaction. */
type Place = { readonly name: "waiting" | "leader" | "lost" } | Granted | Local;

/**
 * A transaction that holds the leader's write lock. Its statements run on the writer of this node, or
 * else, through the gate, on that of the leader.
 */
export class LeaderTransaction {
  /** SQLite has rolled it back, as for `OR ROLLBACK`. */
  hasEnded = false;
  /** Set if the caller has itself sent the next statement to the local writer. */
  directResponse: StatementResponse | undefined;
  readonly #deps: ConnectionDeps;
  readonly #options: CommandOptions;
  readonly #timeoutMs: number;
  #id = "";
  #place: Place = { name: "waiting" };
  #begun: BeginResponse = { commandIndex: 0, isDuplicate: false };
  #leaderId: string | null = null;
  #yieldable: Yieldable | undefined;
  /** The caller has read since the last keepalive. */
  #hasRead = false;
  #isCancelled = false;
  #cancelKeepalive: Cancel | undefined;
  /** The wait for the lock, or for a local statement, which ends when the lock does. */
  #running: PromiseWithResolvers<unknown> | undefined;
  /** When the leader last confirmed the wait for the lock. */
  #confirmedMs = 0;

  constructor(deps: ConnectionDeps, options: CommandOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#timeoutMs = options.timeoutMs || deps.commitTimeoutMs;
  }

  /** Whether this node has applied everything that the leader had at the grant. */
  get hasCaughtUp(): boolean {
    return this.#deps.localWriter.hasApplied(this.#begun.commandIndex);
  }

  /** Its id, while this node's writer runs its statements. */
  get localId(): string | undefined {
    return this.#place.name === "local" && !this.#isCancelled ? this.#id : undefined;
  }

  /**
   * Waits for a leader, and then up to `waitMs` for the lock.
   * A call after a yieldable one keeps the lock, or waits for it again if it was lost.
   * @returns if it is yieldable, `commandIndex` may be that of a later entry without a command
   */
  async begin(options: LockOptions): Promise<BeginResponse> {
    const { clock, timers } = this.#deps;
    // The next keepalive tells the gate that the transaction has written.
    if (this.#yieldable !== undefined) this.markActive();
    if (this.#hasOtherLeader()) this.#release();
    this.#yieldable = options.yieldable;
    await this.#deps.beforeWrite(this.#options);
    const deadlineMs = clock.monotonicMs() + this.#timeoutMs;
    for (;;) {
      if (this.#isCancelled || this.#options.signal?.aborted)
        throw lostTransaction("its caller cancelled it");
      this.#checkTerm();
      try {
        if (this.#id === "" || this.#place.name === "waiting") await this.#lock(options);
        if (this.#place.name === "granted" && !options.yieldable) await this.#open(this.#place);
        return this.#begun;
      } catch (error) {
        const isLost = isLoss(error) && this.#place.name !== "waiting" && !this.#isCancelled;
        if (!isLost && !isLeaderError(error)) throw error;
        if (this.#place.name !== "waiting" || (error as ReplicationError).code === "COMMIT_UNKNOWN")
          this.#release();
        if (clock.monotonicMs() >= deadlineMs || options.yieldable?.isOptional) {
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
    const packed = pack(values);
    const isForGate = this.#place.name === "leader";
    const params = isForGate && typeof packed !== "string" ? stringify(values) : packed;
    // The gate takes only JSON. Its base64 must not count, or the limit would depend on the writer.
    const bytes =
      Buffer.byteLength(sql) +
      Math.max(Buffer.byteLength(packed), Math.floor(Buffer.byteLength(params) * 0.75));
    if (bytes > ENTRY_LIMITS.resultBytesMax) {
      const message = `the statement has ${bytes} bytes and was not run; the limit is 16 MiB: split the value`;
      throw new ReplicationError("TOO_LARGE", message);
    }
    const request = { kind, id: this.#id, sql, params, ...(rowsMax && { rowsMax }) };
    // Whether the statement ran is unknown, so the transaction must not commit.
    const response = await this.#run(request).catch(throwAsLoss);
    if (typeof response === "string") return parse(response) as PackedResult;
    this.hasEnded = response.hasEnded;
    throw fromRejection(response);
  }

  /** The request id lets a new leader report a commit whose response was lost. */
  async commit(result: unknown, options: CommandOptions): Promise<Committed> {
    const { sender, localWriter } = this.#deps;
    const transaction = this.#id;
    let isApplied = false;
    try {
      const data = sender.encode(["commit", result], await this.#finish());
      const receipt = await sendLongWrite(this.#deps, this.#longCall(options), data, {
        transaction,
      });
      isApplied = !receipt.replayed;
      return receipt;
    } finally {
      if (isApplied) this.#id = "";
      // The commit may not have reached this node's writer.
      else localWriter.calls.tell("endLocal", [transaction]);
    }
  }

  /** The caller reads the file itself, which is not idle time. */
  markActive(): void {
    this.#hasRead = true;
  }

  /** Rolls back unless it has committed, and ends a wait for the lock. */
  end(): void {
    this.#isCancelled = true;
    this.#cancelKeepalive?.();
    this.#running?.reject(lostTransaction("its caller cancelled it"));
    this.#release();
  }

  async #lock({ state, waitMs, zone = ownTimeZone() }: LockOptions): Promise<void> {
    const { random, replicator, clock } = this.#deps;
    const { requestId = null, timeoutMs = 0, signal } = this.#options;
    const id = Buffer.from(random.bytes(12)).toString("base64");
    this.#id = id;
    this.#place = { name: "waiting" };
    this.#keepAlive(id);
    // The leader looks up a request id. A timeout is for one statement, and a commit would repeat all.
    const isLocal = requestId === null && timeoutMs === 0 && signal === undefined;
    const fields = { id, state, exactZone: zone };
    const request: BeginRequest = { kind: "begin", ...fields, waitMs, timeoutMs, requestId };
    // WG-5: the wait can exceed `waitMs`. Without a timeout, it lasts while the leader responds.
    const limitMs = Math.max(timeoutMs || SQLITE_LIMITS.statementMsMax, waitMs + RESPONSE_MS);
    this.#confirmedMs = clock.monotonicMs();
    this.#running = Promise.withResolvers();
    const response = await this.#request<BeginResponse | Grant>(
      isLocal ? { ...request, isLocal, ...(this.#yieldable && { isYieldable: true }) } : request,
      limitMs,
      this.#options,
      this.#running,
    );
    this.#running = undefined;
    if ("commandIndex" in response) {
      this.#place = { name: "leader" };
      this.#begun = response;
      return;
    }
    const { granted, engine, wallMs, isRemote } = response;
    const clockOffsetMs = isRemote ? wallMs - clock.wallMs() : 0;
    const begin = { ...fields, granted, engine, clockOffsetMs };
    this.#leaderId = replicator.leaderId();
    this.#place = { name: "granted", begin, isRemote };
    this.#begun = { commandIndex: granted.index, isDuplicate: false };
  }

  async #open({ begin, isRemote }: Granted): Promise<void> {
    const { localWriter } = this.#deps;
    const { id } = begin;
    const commandIndex = await localWriter.begin(begin);
    if (this.#isCancelled) {
      localWriter.calls.tell("endLocal", [id]);
      throw lostTransaction("its caller cancelled it");
    }
    if (commandIndex === undefined) {
      this.#place = { name: "leader" };
      this.#begun = await this.#callWriter({ kind: "open", id });
      return;
    }
    const count = localWriter.statements.value;
    this.#place = { name: "local", isRemote, startCount: count, reportedCount: count };
    this.#begun = { commandIndex, isDuplicate: false };
    this.#keepAlive(id);
  }

  async #run(request: LocalStatement): Promise<StatementResponse> {
    invariant(this.#place.name !== "granted", "a statement follows its begin on a writer");
    if (this.#place.name === "leader") return this.#callWriter(request as StatementRequest);
    const response = await this.#runLocally(request);
    if (typeof response === "string" || response.message !== lostTransaction().message)
      return response;
    throw await this.#askForLoss();
  }

  async #runLocally(request: LocalStatement): Promise<StatementResponse> {
    const { directResponse } = this;
    this.directResponse = undefined;
    if (this.#hasOtherLeader()) this.#lose();
    if (this.#place.name === "lost") return lostResponse();
    if (directResponse !== undefined) return directResponse;
    const running = Promise.withResolvers<unknown>();
    this.#running = running;
    this.#deps.localWriter.calls
      .call("localStatement", [request])
      .then(running.resolve, running.reject);
    return running.promise.finally(() => {
      this.#running = undefined;
    }) as Promise<StatementResponse>;
  }

  /** @returns the transcript, if the leader's writer does not have the transaction */
  async #finish(): Promise<Uint8Array | undefined> {
    this.#checkTerm();
    const place = this.#place;
    if (place.name === "lost") throw await this.#askForLoss();
    this.#place = { name: "leader" };
    if (place.name !== "local" || !place.isRemote) return undefined;
    try {
      return await this.#deps.localWriter.calls.call("finishLocal", [this.#id]);
    } catch (error) {
      if (isLoss(error)) throw await this.#askForLoss();
      if ((error as ReplicationError).code === "TOO_LARGE") throw error;
      return throwAsLoss(error as Error);
    }
  }

  #lose(): void {
    this.#yieldable?.onRequest();
    if (this.#place.name !== "local") return;
    this.#place = { name: "lost" };
    this.#deps.localWriter.calls.tell("endLocal", [this.#id]);
    this.#running?.resolve(lostResponse());
  }

  /** Only the gate knows why it has ended the lock. */
  async #askForLoss(): Promise<Error> {
    if (this.#hasOtherLeader()) return fromRejection(lostTransaction());
    const request = { kind: "rollback", id: this.#id } as const;
    const cause = await this.#request<string | null>(request, RESPONSE_MS).catch(() => null);
    return fromRejection(lostTransaction(cause ?? undefined));
  }

  #hasOtherLeader(): boolean {
    const leaderId = this.#deps.replicator.leaderId();
    return leaderId !== null && this.#leaderId !== null && leaderId !== this.#leaderId;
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

  #callWriter<T>(request: GateRequest): Promise<T> {
    return whileLeaderWorks(this.#deps, this.#longCall(this.#options), (options) =>
      this.#request<T>(request, options.timeoutMs || this.#timeoutMs, options),
    );
  }

  /** @param quietMs - the time since the last keepalive */
  #keepAlive(id: string, quietMs = 0): void {
    const { keepaliveMs, activityMs, silentMs } = SQLITE_LIMITS;
    const isBrief = this.#place.name === "local" || this.#yieldable !== undefined;
    const intervalMs = isBrief ? activityMs : keepaliveMs;
    this.#cancelKeepalive?.();
    this.#cancelKeepalive = this.#deps.timers.after(intervalMs, async () => {
      if (this.#hasOtherLeader()) this.#lose();
      const activity = this.#takeActivity();
      const isYieldable = this.#yieldable !== undefined;
      if (activity === undefined && !isYieldable && quietMs + intervalMs < keepaliveMs)
        return this.#keepAlive(id, quietMs + intervalMs);
      const request = { kind: "keepalive", id, isYieldable, ...activity } as const;
      const wasWaiting = this.#place.name === "waiting";
      const response = await this.#request<KeepaliveResponse>(request, silentMs / 3).catch(
        (error: ReplicationError) =>
          isLeaderError(error) || error.code === "OVERLOADED" ? undefined : false,
      );
      if (this.#id !== id || this.#options.signal?.aborted) return;
      if (this.#place.name === "waiting") this.#checkSilence(Boolean(response));
      else if (response === "yield") this.#yieldable?.onRequest();
      if (wasWaiting || response !== false) this.#keepAlive(id);
      else this.#lose();
    });
  }

  #checkSilence(isConfirmed: boolean): void {
    const { clock, replicator } = this.#deps;
    const nowMs = clock.monotonicMs();
    const isImpatient =
      this.#yieldable?.isOptional && replicator.leaderId() !== replicator.nodeId();
    if (isConfirmed) this.#confirmedMs = nowMs;
    else if (isImpatient || nowMs - this.#confirmedMs >= this.#timeoutMs)
      this.#running?.reject(new ReplicationError("COMMIT_UNKNOWN", "the leader is silent"));
  }

  /** @returns undefined if the transaction has been idle since the last call */
  #takeActivity(): { readonly statements: number } | undefined {
    const place = this.#place;
    const { statements } = this.#deps.localWriter;
    const hasRead = this.#hasRead;
    this.#hasRead = false;
    if (place.name !== "local") return hasRead ? { statements: 0 } : undefined;
    if (!hasRead && statements.value === place.reportedCount && statements.running === undefined)
      return undefined;
    place.reportedCount = statements.value;
    return { statements: statements.endedSince(place.startCount) };
  }

  #release(): void {
    const id = this.#id;
    if (id === "") return;
    const { name } = this.#place;
    const timeoutMs = this.#deps.commitTimeoutMs;
    const request: GateRequest = { kind: "rollback", id, isUnused: name === "granted" };
    this.#id = "";
    this.#deps.localWriter.statements.abandon(id);
    if (name === "local") this.#deps.localWriter.calls.tell("endLocal", [id]);
    // If the request is lost, the lock expires.
    this.#deps.replicator.order(COORDINATE_ACTION, { request, timeoutMs }).catch(() => {});
  }

  /** A former leader may never respond, so a new one ends the wait. */
  #request<T>(
    request: GateRequest,
    timeoutMs: number,
    { signal } = this.#options,
    response = Promise.withResolvers<unknown>(),
  ): Promise<T> {
    const { replicator } = this.#deps;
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

function isLeaderError(error: unknown): boolean {
  return error instanceof ReplicationError && LEADER_ERRORS.includes(error.code);
}

function isLoss(error: unknown): boolean {
  return sqliteCodeOf(fromRejection(error as ReplicationError)) === "SQLITE_ABORT_ROLLBACK";
}

function throwAsLoss(error: Error): never {
  if (isLoss(error)) throw error;
  throw lostTransaction(error instanceof SilentLeader ? error.silence : error.message);
}
