import { type ActivityRow, type Cell, type SessionCall, SqlError } from "../../sql/index.ts";
import {
  describeUnavailable,
  type ListedActivity,
  type Lock,
  type Registry,
  type Session,
  type Transaction,
  type Viewer,
} from "../../txn/index.ts";
import { callName } from "./call-replay.ts";
import { SQL_LIMITS } from "./limits.ts";
import type { RecordedCalls, SqlNeed } from "./protocol.ts";

export interface SessionCallDeps {
  readonly session: Session;
  readonly registry: Registry;
  readonly viewer: Viewer;
  readonly lockTimeoutMs: number;
  /** The transaction that owns transaction-level locks. */
  transaction(): Transaction;
  /** Called after each advisory lock that was granted. */
  onLocked(scope: "session" | "transaction"): void;
  warn(message: string): void;
}

type Call<Kind> = Extract<SessionCall, { readonly kind: Kind }>;

/** A blocking session may belong to any user. */
const EVERYONE: Viewer = { user: "", isAdmin: true };

const toCell = (value: boolean): Cell => (value ? 1n : 0n);

const advisoryLock = ({ key, isShared }: Omit<Call<"advisory-unlock">, "kind">): Lock => ({
  key: `advisory:${key}`,
  mode: isShared ? "share" : "exclusive",
});

/** Performs one statement's session calls, and records the results for its next execution. */
export class SessionCalls {
  readonly #deps: SessionCallDeps;
  readonly #results = new Map<string, Cell[]>();
  /** The names of the calls that took a transaction-level lock. */
  readonly #transactionLocks = new Set<string>();
  #activity: readonly ActivityRow[] | undefined;
  /** One listing serves all `pg_blocking_pids` calls of the statement. */
  #everyone: readonly ListedActivity[] | undefined;
  #lockTimeoutMs = 0;
  #unused = 0;
  #divergences = 0;

  constructor(deps: SessionCallDeps) {
    this.#deps = deps;
  }

  get recorded(): RecordedCalls {
    return { results: this.#results, activity: this.#activity };
  }

  /** The transaction's locks were released, so the next execution must take them again. */
  forgetTransactionLocks(): void {
    for (const name of this.#transactionLocks) this.#results.delete(name);
    this.#transactionLocks.clear();
  }

  async readActivity(): Promise<void> {
    this.#activity = (await this.#list(this.#deps.viewer)).map(toActivityRow);
  }

  async #list(viewer: Viewer): Promise<readonly ListedActivity[]> {
    const { registry, warn } = this.#deps;
    const { activities, unavailable } = await registry.list(viewer);
    for (const one of unavailable) warn(describeUnavailable(one));
    return activities;
  }

  /** @param unused - the number of recorded results that the last execution did not ask for */
  async perform(need: Extract<SqlNeed, { readonly kind: "call" }>): Promise<void> {
    const { call, unused, lockTimeoutMs } = need;
    this.#lockTimeoutMs = lockTimeoutMs ?? this.#deps.lockTimeoutMs;
    if (unused > this.#unused) this.#divergences += 1;
    this.#unused = unused;
    if (this.#divergences > SQL_LIMITS.divergentCallsMax)
      throw new SqlError(
        "0A000",
        "an advisory lock or backend function with a volatile argument: not supported",
        {
          hint: "compute the argument in an earlier statement; pg_advisory_unlock_all() releases the session-level locks that this one took",
        },
      );
    const result = await this.#resultOf(call);
    const name = callName(call);
    this.#results.set(name, [...(this.#results.get(name) ?? []), result]);
  }

  async #resultOf(call: SessionCall): Promise<Cell> {
    const { session, warn } = this.#deps;
    switch (call.kind) {
      case "advisory-lock":
      case "advisory-try-lock":
        return toCell(await this.#lock(call));
      case "advisory-unlock": {
        const wasHeld = await session.unlock(advisoryLock(call));
        if (!wasHeld)
          warn(`you don't own a lock of type ${call.isShared ? "ShareLock" : "ExclusiveLock"}`);
        return toCell(wasHeld);
      }
      case "advisory-unlock-all":
        await session.unlockAll();
        return 1n;
      case "cancel-backend":
      case "terminate-backend":
        return toCell(await this.#signal(call));
      case "blocking-pids":
        return JSON.stringify(await this.#blockers(call.processId));
    }
  }

  async #lock(call: Call<"advisory-lock" | "advisory-try-lock">): Promise<boolean> {
    const { session, transaction, onLocked } = this.#deps;
    const lock = advisoryLock(call);
    const options = { timeoutMs: this.#lockTimeoutMs, noWait: call.kind === "advisory-try-lock" };
    const isGranted =
      call.scope === "session"
        ? await session.lock(lock, options)
        : await transaction().lock({ [lock.mode]: [lock.key] }, { ...options, isAdvisory: true });
    if (!isGranted) return false;
    if (call.scope === "transaction") this.#transactionLocks.add(callName(call));
    onLocked(call.scope);
    return true;
  }

  async #signal({
    kind,
    processId,
  }: Call<"cancel-backend" | "terminate-backend">): Promise<boolean> {
    const { registry, viewer, warn } = this.#deps;
    const action = kind === "cancel-backend" ? "cancel" : "terminate";
    const outcome = await registry.signal(processId, action, viewer);
    if (outcome === "forbidden")
      throw new SqlError("42501", `permission denied to ${action} process ${processId}`, {
        hint: "only an administrator can signal another user's session",
      });
    if (outcome === "not_found") warn(`PID ${processId} is not a backend process`);
    else if (outcome !== "signaled")
      warn(`PID ${processId} may be a backend process of ${outcome.node}, but ${outcome.reason}`);
    return outcome === "signaled";
  }

  async #blockers(processId: number): Promise<readonly number[]> {
    const { viewer } = this.#deps;
    this.#everyone ??= await this.#list(EVERYONE);
    const all = this.#everyone;
    const waiter = all.find((one) => one.processId === processId);
    if (waiter === undefined || !(viewer.isAdmin || waiter.user === viewer.user)) return [];
    return all.flatMap((one) => (waiter.blockedBy.includes(one.id) ? (one.processId ?? []) : []));
  }
}

function toActivityRow({
  attributes,
  id: _,
  blockedBy: __,
  node: ___,
  ...row
}: ListedActivity): ActivityRow {
  const isAborted = row.state === "idle in transaction" && attributes.aborted !== undefined;
  return {
    ...row,
    user: row.user || (attributes.user ?? ""),
    applicationName: attributes.application_name,
    state: isAborted ? "idle in transaction (aborted)" : row.state,
  };
}
