import type { LogIndex } from "../../base/index.ts";
import type { Clock, Logger } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { WriteCondition } from "../mode/write-queue.ts";
import {
  type ApplicationRules,
  type FormatInfo,
  floorOf,
  isBelowFloor,
  type LogStore,
} from "../ports/index.ts";
import { negotiateRules } from "./application-rules.ts";

const POLL_MS = 200;
const SCAN_BYTES = 65_536;
const RAISED =
  "[replication] Raised the format level of the stored data; releases before 0.10.0 can no longer open it";

/** A member or another region. */
export interface FormatSource {
  readonly name: string;
  /** Resolves with undefined if it does not respond. Never rejects. */
  query(): Promise<FormatInfo | undefined>;
}

/** What a replication mode knows about the deployment that it may be founding. */
export interface Founding {
  /** The term in which this node accepts writes; null if it does not. */
  term(): number | null;
  /** Whether the data has neither a client's write nor a chosen level. */
  isNew(): boolean;
  /** Whether this leader has applied the entries of earlier terms, and so knows the level. */
  isCaughtUp(): boolean;
  sources(): readonly FormatSource[];
  /** An upper bound on the level that is known without a query. */
  ceiling?(): number;
  /** Whether the mode has yet to notice that the level has risen. */
  isStale?(): boolean;
}

export interface InitialLevelDeps extends Founding {
  readonly clock: Clock;
  readonly logger: Logger;
  /** How long the first write waits for a source that does not respond. */
  readonly waitMs: number;
  format(): FormatInfo | undefined;
  raise(level: number, rules: ApplicationRules | undefined, isSetup: boolean): Promise<void>;
}

interface Waiter {
  readonly sinceMs: number;
  done(refusal?: ReplicationError): void;
}

interface Choice {
  readonly term: number;
  phase: "querying" | "raising" | "raised" | "settled";
  polledMs: number;
  readonly responses: Map<string, FormatInfo>;
  readonly pending: Set<string>;
}

/**
 * UP-4: any leader of a new deployment chooses its format level before the first write. A level
 * excludes older releases for good, so silent nodes are disregarded only once a write is waiting.
 *
 * UP-7: a leader of older data raises it to the floor before the first write, and asks nobody.
 */
export class InitialLevel {
  readonly #deps: InitialLevelDeps;
  readonly #waiters: Waiter[] = [];
  #choice: Choice | undefined;

  constructor(deps: InitialLevelDeps) {
    this.#deps = deps;
  }

  /** Whether the level is yet to be chosen, as far as this node knows. */
  get isUndecided(): boolean {
    const format = this.#deps.format();
    return format !== undefined && format.level < format.newest && this.#deps.isNew();
  }

  get #isDue(): boolean {
    return isBelowFloor(this.#deps.format()) || this.isUndecided;
  }

  /** Whether this node leads, and holds clients' writes back. */
  get isChoosing(): boolean {
    const choice = this.#current();
    return choice !== undefined && choice.phase !== "settled";
  }

  /** A write that has timed out still counts as waiting, or short timeouts could never succeed. */
  readonly condition: WriteCondition = {
    check: () => (this.isChoosing ? "hold" : "pass"),
    reason: () => "the other nodes to report their format levels",
    onHold: (end) => this.#wait(end),
  };

  /** Waits like a write, for a client that needs the level in order to prepare one. */
  settle(): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.isChoosing) this.#wait((refusal) => (refusal ? reject(refusal) : resolve()));
      else if (this.#choice === undefined && this.#isDue) reject(noLeader());
      else resolve();
    });
  }

  advance(): void {
    const choice = this.#current();
    if (choice?.phase === "querying" && this.#deps.isCaughtUp()) this.#decide(choice);
    if (choice?.phase !== "raised" || this.#deps.isStale?.()) return;
    choice.phase = "settled";
    this.#release();
  }

  /** Each term chooses again, because the entry of an earlier one may have been truncated. */
  #current(): Choice | undefined {
    const term = this.#deps.term();
    if (term === (this.#choice?.term ?? null)) return this.#choice;
    this.#choice = undefined;
    if (term !== null) {
      const phase = this.#isDue ? "querying" : "settled";
      const polledMs = Number.NEGATIVE_INFINITY;
      this.#choice = { term, phase, polledMs, responses: new Map(), pending: new Set() };
    }
    if (this.#waiters.length > 0) this.#release(noLeader());
    return this.#choice;
  }

  #decide(choice: Choice): void {
    const nowMs = this.#deps.clock.monotonicMs();
    const isPolling = nowMs - choice.polledMs >= POLL_MS;
    if (!isPolling && this.#waiters.length === 0) return;
    if (isPolling) choice.polledMs = nowMs;
    const own = this.#deps.format() as FormatInfo;
    if (this.isUndecided) {
      if (isPolling) this.#poll(choice);
      this.#choose(choice, own);
    } else if (isBelowFloor(own)) this.#raiseToFloor(choice, own);
    else choice.phase = "raised";
  }

  #poll({ responses, pending }: Choice): void {
    for (const { name, query } of this.#deps.sources()) {
      if (responses.has(name) || pending.has(name)) continue;
      pending.add(name);
      void query().then((format) => {
        pending.delete(name);
        if (format !== undefined) responses.set(name, format);
        // Chooses before the next tick: if this leader stopped first, its successor would wait for it.
        if (this.#waiters.length > 0) this.advance();
      });
    }
  }

  #choose(choice: Choice, own: FormatInfo): void {
    const { clock, waitMs, sources, ceiling, raise } = this.#deps;
    const all = [own, ...choice.responses.values()];
    const common = Math.min(ceiling?.() ?? own.newest, ...all.map(({ newest }) => newest));
    const level = Math.max(common, floorOf(own));
    if (level <= own.level) {
      choice.phase = "raised";
      return;
    }
    const [first] = this.#waiters;
    const isOverdue = first !== undefined && clock.monotonicMs() - first.sinceMs >= waitMs;
    if (!isOverdue && !sources().every(({ name }) => choice.responses.has(name))) return;
    this.#await(choice, raise(level, negotiateRules({ ...own, level }, all), false));
  }

  #raiseToFloor(choice: Choice, own: FormatInfo): void {
    const { logger, raise } = this.#deps;
    const fields = {
      from: own.level,
      to: floorOf(own),
      hint: "take a backup: nornicctl snapshot save FILE",
    };
    const raised = raise(fields.to, undefined, true);
    this.#await(
      choice,
      raised.then(() => logger.log("warn", "format_raised", RAISED, fields)),
    );
  }

  #await(choice: Choice, raised: Promise<void>): void {
    choice.phase = "raising";
    raised.then(
      () => {
        choice.phase = "raised";
        this.advance();
      },
      (refusal: ReplicationError) => {
        choice.phase = "querying";
        if (choice === this.#choice)
          this.#release(refusal.code === "COMMIT_UNKNOWN" ? noLeader() : refusal);
      },
    );
  }

  #wait(done: Waiter["done"]): void {
    this.#waiters.push({ sinceMs: this.#deps.clock.monotonicMs(), done });
    this.advance();
  }

  #release(refusal?: ReplicationError): void {
    for (const { done } of this.#waiters.splice(0)) done(refusal);
  }
}

/** Whether the log is complete, and holds neither a command nor a format level up to `end`. */
export function isNewLog(
  log: Pick<LogStore, "base" | "last" | "read">,
  end: LogIndex = log.last.index,
): boolean {
  if (log.base.index > 0 || end > log.last.index) return false;
  for (let next = 1; next <= end;) {
    const entries = log.read(next as LogIndex, end, SCAN_BYTES);
    if (entries.some(({ kind }) => kind === "command" || kind === "level")) return false;
    next += entries.length;
  }
  return true;
}

function noLeader(): ReplicationError {
  const cause = "no leader has set the format level for this version's writes yet";
  return new ReplicationError("NO_LEADER", cause, { retryAfterMs: POLL_MS });
}
