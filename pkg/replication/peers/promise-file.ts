import { isSafeCount } from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import { readFile, replaceFile } from "../../runtime/files.ts";
import type { PeerDeps } from "./peer-deps.ts";

const FILE = "promise.json";
const BYTES_MAX = 1024;
const RETRY_MS = 1_000;

type PromiseFileDeps = Pick<PeerDeps, "fileSystem" | "directory" | "clock" | "logger"> & {
  readonly log: Pick<PeerDeps["log"], "last">;
};

/**
 * RA-51, HA-45: stores how long this node's promises to a leader can last, so that a restart with
 * shorter timings keeps them. The bound is raised before a longer promise is confirmed, and lowered
 * once the promises of earlier processes have expired. A promise up to the default, about as long as
 * a restart, is not stored.
 */
export class PromiseFile {
  /** How long the promises of earlier processes can last from this start; 0 if none is stored. */
  readonly inheritedMs: number;
  readonly #deps: PromiseFileDeps;
  readonly #path: string;
  readonly #mayLowerAtMs: number;
  #storedMs: number;
  #neededMs: number;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #hasWarned = false;
  #writing: Promise<void> | undefined;

  private constructor(deps: PromiseFileDeps, neededMs: number, defaultMs: number) {
    this.#deps = deps;
    this.#path = `${deps.directory}/${FILE}`;
    this.#neededMs = Math.max(neededMs, defaultMs);
    this.#storedMs = this.#read() ?? defaultMs;
    this.inheritedMs = deps.log.last.index > 0 && this.#storedMs > defaultMs ? this.#storedMs : 0;
    // The factor covers clock drift.
    this.#mayLowerAtMs = deps.clock.monotonicMs() + 2 * this.inheritedMs;
  }

  /** @param defaultMs - the bound that a missing file stands for, and thus part of the format */
  static async open(
    deps: PromiseFileDeps,
    neededMs: number,
    defaultMs: number,
  ): Promise<PromiseFile> {
    const file = new PromiseFile(deps, neededMs, defaultMs);
    file.update();
    await file.flushed();
    return file;
  }

  /** Whether a restart would keep the promises that this node now gives. Others are not confirmed. */
  get isSufficient(): boolean {
    return this.#storedMs >= this.#neededMs;
  }

  get storedMs(): number {
    return this.#storedMs;
  }

  /** Writes the bound if that is due. Call periodically, and with each longer promise. */
  update(promiseMs = 0): void {
    this.#neededMs = Math.max(this.#neededMs, promiseMs);
    if (this.#neededMs === this.#storedMs || this.#writing !== undefined) return;
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs < this.#retryAtMs || (this.isSufficient && nowMs < this.#mayLowerAtMs)) return;
    this.#writing = this.#write(this.#neededMs);
  }

  flushed(): Promise<void> | undefined {
    return this.#writing;
  }

  async #write(ms: number): Promise<void> {
    const { fileSystem, clock, logger } = this.#deps;
    // Until the write has succeeded, a crash can leave either value.
    this.#storedMs = Math.min(this.#storedMs, ms);
    try {
      await replaceFile(fileSystem, this.#path, `${JSON.stringify({ promise_ms: ms })}\n`);
      this.#storedMs = ms;
    } catch (error) {
      this.#retryAtMs = clock.monotonicMs() + RETRY_MS;
      const text = `${this.#path} cannot be written, so this node may not confirm its leader's lease: ${messageOf(error)}`;
      if (!this.#hasWarned) logger.log("warn", "promise_not_stored", text);
      this.#hasWarned = true;
    }
    this.#writing = undefined;
  }

  /** An unreadable file counts as missing, because it protects only the first seconds of a process. */
  #read(): number | undefined {
    const { fileSystem } = this.#deps;
    if (!fileSystem.exists(this.#path)) return undefined;
    try {
      const ms = JSON.parse(readFile(fileSystem, this.#path, BYTES_MAX).toString()).promise_ms;
      return isSafeCount(ms) ? ms : undefined;
    } catch {
      return undefined;
    }
  }
}
