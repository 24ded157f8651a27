import { messageOf } from "../../base/message-of.ts";
import type { Clock } from "../../runtime/index.ts";
import type { HealthProblem } from "../problem.ts";

const INTERVAL_MS = 60_000;
/** The interval after a failure. */
const RETRY_MS = 5_000;
/** `refresh` keeps a result that is younger than this, because the console polls for diagnostics. */
const FRESH_MS = { passed: 5_000, failed: 1_000 } as const;

/** An operation that the next restart or failover needs, in a form that changes nothing. */
export interface Rehearsal {
  /** Identifies it across rounds. */
  readonly key: string;
  /** While nothing fails, every second periodic round omits it. */
  readonly isCostly?: boolean;
  /** Rejects with an error whose code is `REFUSED` if the other side has responded with a refusal. */
  run(): Promise<unknown>;
  problemOf(cause: string): HealthProblem;
  /** Whether that other problem already reports the failure, as for a member that is down. */
  isCoveredBy(other: HealthProblem): boolean;
}

export interface RehearsalsDeps {
  readonly clock: Clock;
  list(): readonly Rehearsal[];
  ownProblems(): readonly HealthProblem[];
  /** Resolves with undefined if no leader responds. */
  leaderProblems(): Promise<readonly HealthProblem[] | undefined>;
  /** How often the credentials have been reloaded. */
  reloads(): number;
}

const isRefusal = (error: unknown): boolean => Object(error).code === "REFUSED";

/**
 * DR-50: runs a node's rehearsals periodically and after each reload, and keeps their failures. A
 * refusal is reported at once. Any other failure must occur in two consecutive rounds, while the
 * leader sees nothing wrong.
 */
export class Rehearsals {
  readonly #deps: RehearsalsDeps;
  /** The rehearsals whose last run failed, with the problem once the failure is confirmed. */
  readonly #failures = new Map<string, HealthProblem | undefined>();
  readonly #running = new Map<string, Promise<void>>();
  #roundMs: number;
  #reloads = 0;
  #isCostlyDue = true;
  #isClosed = false;

  constructor(deps: RehearsalsDeps) {
    this.#deps = deps;
    this.#roundMs = deps.clock.monotonicMs();
  }

  problems(): HealthProblem[] {
    return [...this.#failures.values()].flatMap((problem) => problem ?? []);
  }

  tick(nowMs: number): void {
    const isReloaded = this.#reloads !== this.#deps.reloads() && this.#running.size === 0;
    const intervalMs = this.#failures.size > 0 ? RETRY_MS : INTERVAL_MS;
    if (isReloaded) this.#startRound();
    else if (nowMs - this.#roundMs >= intervalMs)
      this.#startRound(this.#isCostlyDue || this.#failures.size > 0);
  }

  /** Resolves when the results are recent. */
  async refresh(): Promise<void> {
    const freshMs = this.#failures.size > 0 ? FRESH_MS.failed : FRESH_MS.passed;
    if (this.#deps.clock.monotonicMs() - this.#roundMs >= freshMs) this.#startRound();
    await Promise.all(this.#running.values());
  }

  close(): void {
    this.#isClosed = true;
  }

  #startRound(includesCostly = true): void {
    if (this.#isClosed) return;
    this.#isCostlyDue = !includesCostly;
    const { clock, list, ownProblems, reloads } = this.#deps;
    this.#roundMs = clock.monotonicMs();
    if (this.#running.size === 0) this.#reloads = reloads();
    const known = ownProblems();
    const due = list().filter((one) => !known.some(one.isCoveredBy));
    for (const key of this.#failures.keys())
      if (!due.some((one) => one.key === key)) this.#failures.delete(key);
    for (const rehearsal of due) {
      const { key } = rehearsal;
      if (this.#running.has(key) || (rehearsal.isCostly && !includesCostly)) continue;
      this.#running.set(
        key,
        this.#run(rehearsal).finally(() => this.#running.delete(key)),
      );
    }
  }

  async #run(rehearsal: Rehearsal): Promise<void> {
    const { key } = rehearsal;
    try {
      await rehearsal.run().catch((error: unknown) => {
        if (this.#isClosed || !isRefusal(error)) throw error;
        // A peer that stops or reloads its certificate ends a handshake just as one that refuses.
        return rehearsal.run();
      });
      this.#failures.delete(key);
    } catch (error) {
      if (this.#isClosed) return;
      if (!isRefusal(error) && (await this.#isKnownToLeader(rehearsal))) {
        this.#failures.delete(key);
        return;
      }
      const isConfirmed = isRefusal(error) || this.#failures.has(key);
      this.#failures.set(key, isConfirmed ? rehearsal.problemOf(messageOf(error)) : undefined);
    }
  }

  /** Also true without a leader, which is a problem of its own. */
  async #isKnownToLeader({ isCoveredBy }: Rehearsal): Promise<boolean> {
    return (await this.#deps.leaderProblems())?.some(isCoveredBy) ?? true;
  }
}
