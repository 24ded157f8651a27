import type { Clock, Logger } from "../../runtime/index.ts";
import { PROBLEM_KINDS } from "../catalogue.ts";
import type { HealthProblem, ProblemCode } from "../problem.ts";

const REVIEW_INTERVAL_MS = 5_000;
/** Longer than an election, a failover or the restart of a member. */
const LASTING_MS = 10_000;

interface Episode {
  readonly first: HealthProblem;
  readonly sinceMs: number;
  isLogged: boolean;
}

interface ProblemLogDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  problems(): readonly HealthProblem[];
}

/** Logs once that a problem has lasted, and once that it has ended. A failed member is logged at once too. */
export class ProblemLog {
  readonly #deps: ProblemLogDeps;
  readonly #episodes = new Map<string, Episode>();
  #reviewedMs: number;

  constructor(deps: ProblemLogDeps) {
    this.#deps = deps;
    this.#reviewedMs = deps.clock.monotonicMs();
  }

  /** For a problem without a subject. */
  hasLasted(code: ProblemCode): boolean {
    return this.#episodes.get(code)?.isLogged === true;
  }

  tick(): void {
    const { clock, logger, problems } = this.#deps;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#reviewedMs < REVIEW_INTERVAL_MS) return;
    this.#reviewedMs = nowMs;
    const current = problems().filter(({ code }) => PROBLEM_KINDS[code].isAnnounced);
    for (const [key, { first, isLogged }] of this.#episodes) {
      if (current.some((one) => keyOf(one) === key)) continue;
      this.#episodes.delete(key);
      if (isLogged)
        logger.log("info", "problem_ended", `Resolved: ${first.cause}`, { problem: first.code });
    }
    for (const one of current) this.#observe(one, nowMs);
  }

  #observe(found: HealthProblem, nowMs: number): void {
    const key = keyOf(found);
    const episode = this.#episodes.get(key) ?? { first: found, sinceMs: nowMs, isLogged: false };
    if (found.code === "member_down" && !this.#episodes.has(key)) {
      const text = `[cluster] Health check failed for node ${found.subject}`;
      this.#deps.logger.log("info", "health_check_failed", text, { peer: found.subject });
    }
    this.#episodes.set(key, episode);
    if (episode.isLogged || nowMs - episode.sinceMs < LASTING_MS) return;
    episode.isLogged = true;
    const { code, severity, cause, remedy } = found;
    const fields = { problem: code, severity, hint: remedy.text };
    this.#deps.logger.log("warn", "problem_persists", cause, fields);
  }
}

function keyOf({ code, subject }: HealthProblem): string {
  return subject === undefined ? code : `${code} ${subject}`;
}
