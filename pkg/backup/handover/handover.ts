import type { Cancel, Random, RuntimeDeps } from "../../runtime/index.js";
import { unlessUnreadable } from "../errors.js";
import { BACKUP_LIMITS } from "../limits.js";
import { handoverName } from "../names.js";
import { PROBE_PREFIX, readWriter, writeWriter } from "../ownership/writer-record.js";
import type { Repository } from "../repository.js";
import { newTakeover, type Takeover, type TakeoverFile } from "./takeover.js";

interface HandoverDeps extends Pick<RuntimeDeps, "clock" | "timers" | "logger"> {
  readonly random: Random;
  readonly repository: Repository;
  readonly takeoverFile: TakeoverFile;
  pollMs(): number;
  runRound(): void;
}

interface Request {
  readonly holdMs: number;
  /** The monotonic time at which the successor is presumed to have failed. */
  untilMs: number;
  isReleased: boolean;
}

/**
 * BK-17: the owner's side of a handover. It polls apart from the archiver's rounds, which can be an
 * hour apart or busy with a snapshot.
 */
export class Handover {
  /** Set while the node must refuse writes, because another may have taken the backup over. */
  takeover: Takeover | undefined;
  /** The node's newest timeline. */
  timeline: string | undefined;
  readonly #deps: HandoverDeps;
  #request: Request | undefined;
  #lastProbe = "";
  #timer: Cancel | undefined;
  #isClosed = false;

  constructor(deps: HandoverDeps) {
    this.#deps = deps;
    this.takeover = deps.takeoverFile.read();
    this.#schedule();
  }

  get stage(): "requested" | "released" | undefined {
    return this.#request && (this.#request.isReleased ? "released" : "requested");
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.();
  }

  #schedule(): void {
    const delayMs = this.#request ? BACKUP_LIMITS.ownerCheckMs : this.#deps.pollMs();
    this.#timer = this.#deps.timers.after(delayMs, async () => {
      // The rounds report an unavailable store.
      await this.#poll().catch(() => {});
      if (!this.#isClosed) this.#schedule();
    });
  }

  async #poll(): Promise<void> {
    const { repository, clock } = this.#deps;
    this.#request ??= await this.#readRequest();
    const request = this.#request;
    if (request === undefined || this.#isClosed) return;
    if (!request.isReleased) {
      this.#deps.runRound();
      // Shows the successor that this node still runs.
      return writeWriter(repository, `${this.timeline}/0`);
    }
    if (clock.monotonicMs() >= request.untilMs) return this.#deps.runRound();
    const writer = await readWriter(repository);
    if (!writer.startsWith(PROBE_PREFIX) || writer === this.#lastProbe) return;
    this.#lastProbe = writer;
    request.untilMs = clock.monotonicMs() + request.holdMs;
  }

  async #readRequest(): Promise<Request | undefined> {
    const { repository, clock, logger } = this.#deps;
    const { timeline } = this;
    if (timeline === undefined || this.takeover !== undefined) return undefined;
    const found = await unlessUnreadable(repository.readPlain(handoverName(timeline, "requested")));
    if (found === undefined || timeline !== this.timeline) return undefined;
    // Without this record the successor only waits less long.
    await repository.writePlain(handoverName(timeline, "accepted"), {}).catch(() => {});
    if (timeline !== this.timeline) return undefined;
    const text = "Another instance takes the backup over; this node refuses writes from now on";
    logger.log("warn", "backup_handover", text, { timeline });
    const holdMs = Number(found.holdMs);
    return { holdMs, untilMs: clock.monotonicMs() + holdMs, isReleased: false };
  }

  /** Declares the timeline complete. Call when the node acknowledges no more writes. */
  async release(): Promise<void> {
    const { repository, clock } = this.#deps;
    const request = this.#request;
    if (request !== undefined) await this.#claim();
    await repository.writePlain(handoverName(this.timeline as string, "released"), {});
    if (request === undefined) return;
    request.isReleased = true;
    request.untilMs = clock.monotonicMs() + request.holdMs;
  }

  /**
   * Ends a handover whose time is up, so that a failed successor does not stop writes for good.
   * @returns whether the node must now ask for admission again
   */
  async expire(): Promise<boolean> {
    if (this.#deps.clock.monotonicMs() < (this.#request?.untilMs ?? Infinity)) return false;
    await this.#claim();
    this.#request = undefined;
    return true;
  }

  async #claim(): Promise<void> {
    const { random, takeoverFile } = this.#deps;
    this.takeover ??= newTakeover(this.timeline as string, Number.MAX_SAFE_INTEGER, random);
    // A full disk must not prevent the node's replacement. The file matters only after a restart.
    await takeoverFile.write(this.takeover).catch(() => {});
  }

  /** Ends the claim of a node that now owns the backup. */
  async confirm(): Promise<void> {
    await this.#deps.takeoverFile.remove();
    this.takeover = undefined;
  }
}
