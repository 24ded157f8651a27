import type { Cancel, RuntimeDeps } from "../../runtime/index.ts";
import { SQLITE_LIMITS } from "../limits.ts";

const CHECK_MS = 2_000;
/** A disk that writes, checkpoints and syncs less than 5 MB of the WAL file per second has stalled. */
const BYTES_PER_MS_MIN = 5_000;

interface LargeBatchDeps extends Pick<RuntimeDeps, "timers"> {
  /** Undefined while the writer has no batch. */
  elapsedMs(): number | undefined;
  walBytes(): number;
  reportProgress(): void;
}

/**
 * The writer cannot report progress within a statement or a checkpoint. A batch that has filled the
 * WAL file therefore gets time in proportion, or its leader would step down while it commits.
 */
export class LargeBatches {
  readonly #deps: LargeBatchDeps;
  #cancel: Cancel | undefined;

  constructor(deps: LargeBatchDeps) {
    this.#deps = deps;
  }

  watch(): void {
    this.#cancel ??= this.#deps.timers.after(CHECK_MS, () => this.#check());
  }

  stop(): void {
    this.#cancel?.();
  }

  #check(): void {
    this.#cancel = undefined;
    const elapsedMs = this.#deps.elapsedMs();
    if (elapsedMs === undefined) return;
    try {
      const excessBytes = this.#deps.walBytes() - SQLITE_LIMITS.walBytesKept;
      if (excessBytes > elapsedMs * BYTES_PER_MS_MIN) this.#deps.reportProgress();
    } catch {
      // The writer is replacing the WAL file, or reports its loss itself.
    }
    this.watch();
  }
}
