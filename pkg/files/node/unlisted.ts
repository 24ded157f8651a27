/** In the node's thread: tells the preload what to refuse, and reports the unlisted writes. */

import { constants, existsSync, renameSync, statSync, writeFileSync } from "node:fs";
import { problem } from "../../replication/catalogue.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import type { Cancel, Logger } from "../../runtime/index.ts";
import { processStartMs } from "../../runtime/node/host-process.ts";
import { repeatInBackground, systemClock } from "../../runtime/node/time.ts";
import { FILE_LIMITS } from "../limits.ts";
import { isInside, ListedPaths } from "../listed-paths.ts";
import { type Diagnosis, diagnose, isCurrent, uncoveredFindings } from "../unlisted/findings.ts";
import {
  appendFindings,
  attempt,
  encodeFindings,
  type Finding,
  POLICY_VARIABLE,
  type WritePolicy,
  type WriteState,
} from "../unlisted/record.ts";
import { scanForChanges } from "../unlisted/scan.ts";

/** The state is overwritten in place, which a full disk allows. */
const STATE_BYTES = 128;
/** The log names the first paths, and `doctor` all of them. */
const LOGGED_MAX = 10;

export class UnlistedFiles {
  readonly #policy: WritePolicy;
  readonly #stateOf: () => WriteState;
  readonly #logger: Logger;
  /** The start of the running instance. */
  #sinceMs: number | undefined;
  #cancelTicks: Cancel | undefined;
  #published = "";
  #journal: { readonly stamp: string; readonly findings: readonly Finding[] } | undefined;
  #latest: { readonly key: string; readonly diagnosis: Diagnosis | undefined } | undefined;
  readonly #logged = new Set<string>();

  constructor(policy: WritePolicy, stateOf: () => WriteState, logger: Logger) {
    this.#policy = policy;
    this.#stateOf = stateOf;
    this.#logger = logger;
    attempt(() => this.#forgetPast());
  }

  /**
   * Call before the application's processes start, or without `run` when the database is set up.
   * @returns their variables
   */
  watch(): Record<string, string> {
    this.#sinceMs = systemClock.wallMs();
    const tick = (): void => {
      this.#publish();
      if (this.#journal?.stamp !== this.#journalStamp()) this.#diagnose();
    };
    tick();
    this.#cancelTicks ??= repeatInBackground(FILE_LIMITS.tickMs, tick);
    return { [POLICY_VARIABLE]: JSON.stringify({ ...this.#policy, state: this.#stateOf() }) };
  }

  unwatch(): void {
    this.#cancelTicks?.();
    this.#cancelTicks = undefined;
    this.#sinceMs = undefined;
    this.#diagnose();
  }

  /** A standalone run is the source of the settings, which `doctor` may print after its stop. */
  async onInstanceEnded(): Promise<void> {
    const scanned = this.#policy.mayRefuse ? undefined : this.scan();
    this.unwatch();
    await scanned;
    this.#diagnose();
  }

  /** Never rejects. Does nothing without an instance. */
  async scan(): Promise<void> {
    const { settings, journal } = this.#policy;
    const atMs = this.#sinceMs;
    if (atMs === undefined) return;
    const scan = async (): Promise<void> => {
      const files = await scanForChanges(settings, new ListedPaths(settings), atMs);
      // Another program may have written a path that the preload has refused.
      const known = this.#findings().filter(({ kind }) => kind !== "refused");
      const isNew = (one: string): boolean => !known.some(({ file }) => isInside(one, file));
      const added = files.filter(isNew).slice(0, FILE_LIMITS.unlistedKeptMax);
      appendFindings(
        journal,
        added.map((file) => ({ file, kind: "scanned", atMs })),
      );
    };
    await scan().catch(() => {});
    this.#latest = undefined;
  }

  problems(): HealthProblem[] {
    const found = this.#diagnose();
    return found ? [problem(found.code, found.cause, { remedy: { text: found.remedy } })] : [];
  }

  /** WR-3: why the application must stay on this member. */
  async moveObstacle(): Promise<string | undefined> {
    await this.scan();
    const found = this.#diagnose();
    return found?.wouldLose ? found.cause : undefined;
  }

  /** A new start may have another release, so only the files that exist outlast it. */
  #forgetPast(): void {
    const { journal } = this.#policy;
    if (!existsSync(journal)) return;
    const startMs = processStartMs();
    const kept = uncoveredFindings(this.#policy).filter(
      (one) =>
        one.atMs >= startMs || (one.kind !== "refused" && isCurrent(one) && existsSync(one.file)),
    );
    writeFileSync(`${journal}.tmp`, encodeFindings(kept), { mode: 0o600 });
    renameSync(`${journal}.tmp`, journal);
  }

  #publish(): void {
    const text = JSON.stringify(this.#stateOf()).padEnd(STATE_BYTES);
    if (text === this.#published) return;
    attempt(() => {
      const flag = (constants.O_WRONLY | constants.O_CREAT) as never;
      writeFileSync(this.#policy.stateFile, text, { flag, mode: 0o600 });
      this.#published = text;
    });
  }

  #journalStamp(): string {
    const stats = attempt(() => statSync(this.#policy.journal, { throwIfNoEntry: false }));
    return `${stats?.size} ${stats?.mtimeMs}`;
  }

  #findings(): Finding[] {
    const stamp = this.#journalStamp();
    if (this.#journal?.stamp !== stamp)
      this.#journal = { stamp, findings: attempt(() => uncoveredFindings(this.#policy)) ?? [] };
    return this.#journal.findings.filter(isCurrent);
  }

  /** Every health report calls this, so the result is kept until a finding or a scan. */
  #diagnose(): Diagnosis | undefined {
    const findings = this.#findings();
    const key = `${this.#journal?.stamp} ${findings.length}`;
    if (this.#latest?.key === key) return this.#latest.diagnosis;
    const diagnosis = diagnose(this.#policy, findings);
    this.#latest = { key, diagnosis };
    if (diagnosis && !this.#logged.has(diagnosis.remedy) && this.#logged.size < LOGGED_MAX) {
      this.#logged.add(diagnosis.remedy);
      this.#logger.log("warn", "files_unlisted", `[files] ${diagnosis.cause}: ${diagnosis.remedy}`);
    }
    return diagnosis;
  }
}
