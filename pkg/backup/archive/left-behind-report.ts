import type { Catalog } from "../catalog.ts";
import { type LeftBehind, leftBehindText, writesLeftBehind } from "../left-behind.ts";
import { BACKUP_LIMITS } from "../limits.ts";
import { DISMISSAL_PREFIX, dismissalName } from "../names.ts";
import type { ArchiverDeps } from "./archiver-deps.ts";

/** The writes that were left behind, as of the writer's last listing of the backup. */
export class LeftBehindReport {
  readonly #deps: ArchiverDeps;
  #found: readonly LeftBehind[] = [];
  #checkAtMs = 0;

  constructor(deps: ArchiverDeps) {
    this.#deps = deps;
  }

  get warnings(): string[] {
    return this.#found.map(leftBehindText);
  }

  update(catalog: Catalog): void {
    const known = this.warnings;
    this.#found = writesLeftBehind(catalog);
    for (const warning of this.warnings.filter((one) => !known.includes(one)))
      this.#deps.logger.log("warn", "backup_warning", `Writes were left behind: ${warning}`);
  }

  /** Looks for dismissals, because the next full listing can be many minutes away. Never rejects. */
  async dropDismissed(): Promise<void> {
    const { clock, repository } = this.#deps;
    if (this.#found.length === 0 || clock.monotonicMs() < this.#checkAtMs) return;
    this.#checkAtMs = Number.POSITIVE_INFINITY;
    const records = await repository.store.list({ prefix: DISMISSAL_PREFIX }).catch(() => []);
    const names = records.map(({ name }) => name);
    this.#found = this.#found.filter((one) => !names.includes(dismissalName(one)));
    this.#checkAtMs = clock.monotonicMs() + BACKUP_LIMITS.idleOwnerCheckMs;
  }
}
