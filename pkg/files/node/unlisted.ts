/** In the node's thread: tells the preload what to refuse, and reports the unlisted writes. */

import { constants, existsSync, renameSync, statSync, writeFileSync } from "node:fs";
import { problem } from "../../replication/catalogue.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import type { Cancel, Logger } from "../../runtime/index.ts";
import { processStartMs } from "../../runtime/node/host-process.ts";
import { repeatInBackground } from "../../runtime/node/time.ts";
import { FILE_LIMITS } from "../limits.ts";
import { type Diagnosis, diagnose, isCurrent, uncoveredFindings } from "../unlisted/findings.ts";
import { isCode } from "../unlisted/proposal.ts";
import {
  attempt,
  encodeFindings,
  type Finding,
  POLICY_VARIABLE,
  type WritePolicy,
  type WriteState,
} from "../unlisted/record.ts";

/** The state is overwritten in place, which a full disk allows. */
const STATE_BYTES = 128;
/** The log names the first paths, and `doctor` all of them. */
const LOGGED_MAX = 10;

export class UnlistedFiles {
  readonly policy: WritePolicy;
  readonly #stateOf: () => WriteState;
  readonly #logger: Logger;
  #cancelTicks: Cancel | undefined;
  #published = "";
  #journal: { readonly stamp: string; readonly findings: readonly Finding[] } | undefined;
  #latest: { readonly key: string; readonly diagnosis: Diagnosis | undefined } | undefined;
  readonly #logged = new Set<string>();

  constructor(policy: WritePolicy, stateOf: () => WriteState, logger: Logger) {
    this.policy = policy;
    this.#stateOf = stateOf;
    this.#logger = logger;
    attempt(() => this.#forgetPast());
  }

  /**
   * Call before the application's processes start, or without `run` when the database is set up.
   * @param pinned - see `WritePolicy`
   * @returns their variables
   */
  watch(pinned?: readonly string[]): Record<string, string> {
    const tick = (): void => {
      this.#publish();
      if (this.#journal?.stamp !== this.#journalStamp()) this.#diagnose();
    };
    tick();
    this.#cancelTicks ??= repeatInBackground(FILE_LIMITS.tickMs, tick);
    return {
      [POLICY_VARIABLE]: JSON.stringify({ ...this.policy, pinned, state: this.#stateOf() }),
    };
  }

  unwatch(): void {
    this.#cancelTicks?.();
    this.#cancelTicks = undefined;
    this.#diagnose();
  }

  /** The files of the findings may have been removed since the last report. */
  refresh(): void {
    this.#latest = undefined;
  }

  problems(): HealthProblem[] {
    const found = this.#diagnose();
    return found ? [problem(found.code, found.cause, { remedy: { text: found.remedy } })] : [];
  }

  /** WR-3: why the application must stay on this member. */
  moveObstacle(): string | undefined {
    this.refresh();
    const found = this.#diagnose();
    return found?.wouldLose ? found.cause : undefined;
  }

  /** A new start may have another release, so only the files that exist outlast it. */
  #forgetPast(): void {
    const { journal } = this.policy;
    if (!existsSync(journal)) return;
    const startMs = processStartMs();
    const isData = ({ file, kind }: Finding): boolean =>
      kind !== "refused" && !(kind === "scanned" && isCode(file)) && existsSync(file);
    const kept = uncoveredFindings(this.policy).filter(
      (one) => one.atMs >= startMs || (isData(one) && isCurrent(one)),
    );
    writeFileSync(`${journal}.tmp`, encodeFindings(kept), { mode: 0o600 });
    renameSync(`${journal}.tmp`, journal);
  }

  #publish(): void {
    const text = JSON.stringify(this.#stateOf()).padEnd(STATE_BYTES);
    if (text === this.#published) return;
    attempt(() => {
      const flag = (constants.O_WRONLY | constants.O_CREAT) as never;
      writeFileSync(this.policy.stateFile, text, { flag, mode: 0o600 });
      this.#published = text;
    });
  }

  #journalStamp(): string {
    const stats = attempt(() => statSync(this.policy.journal, { throwIfNoEntry: false }));
    return `${stats?.size} ${stats?.mtimeMs}`;
  }

  #findings(): Finding[] {
    const stamp = this.#journalStamp();
    if (this.#journal?.stamp !== stamp)
      this.#journal = { stamp, findings: attempt(() => uncoveredFindings(this.policy)) ?? [] };
    return this.#journal.findings.filter(isCurrent);
  }

  /** Every health report calls this, so the result is kept until a finding or `refresh`. */
  #diagnose(): Diagnosis | undefined {
    const findings = this.#findings();
    const key = `${this.#journal?.stamp} ${findings.length}`;
    if (this.#latest?.key === key) return this.#latest.diagnosis;
    const diagnosis = diagnose(this.policy, findings);
    this.#latest = { key, diagnosis };
    if (diagnosis && !this.#logged.has(diagnosis.remedy) && this.#logged.size < LOGGED_MAX) {
      this.#logged.add(diagnosis.remedy);
      this.#logger.log("warn", "files_unlisted", `[files] ${diagnosis.cause}: ${diagnosis.remedy}`);
    }
    return diagnosis;
  }
}
