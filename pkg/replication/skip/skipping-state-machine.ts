import { type Awaitable, isPromiseLike, type Position } from "../../base/index.ts";
import { sh } from "../../base/shell.ts";
import type { Logger } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { ForwardingStateMachine } from "../ports/forwarding-state-machine.ts";
import type { ApplyResult, Entry, StateMachine } from "../ports/index.ts";
import type { ProgressFile } from "./apply-progress.ts";
import type { SkipList } from "./skip-list.ts";

export interface SkippingDeps {
  readonly skips: SkipList;
  readonly progress: ProgressFile;
  readonly logger: Logger;
}

const SKIPPED = {
  replayed: false,
  ok: false,
  code: "INVALID",
  message: "the command was not applied: an operator skipped the request with this id",
} as const;

/** SM-12: withholds skipped entries from a state machine, and records how far it has applied. */
export class SkippingStateMachine extends ForwardingStateMachine {
  readonly #deps: SkippingDeps;
  /** The batches in flight, oldest first. */
  readonly #pending = new Set<readonly Entry[]>();
  #hasFailed = false;

  constructor(inner: StateMachine, deps: SkippingDeps) {
    super(inner);
    this.#deps = deps;
  }

  override applyBatch(
    logged: readonly Entry[],
    reportProgress?: () => void,
  ): Awaitable<readonly ApplyResult[]> {
    const entries = this.#deps.skips.filter(logged);
    const onApplied = (results: readonly ApplyResult[]) => {
      this.#onApplied(entries);
      return entries === logged ? results : this.#withSkipped(logged, entries, results);
    };
    const onError = (error: unknown) => this.#onError(entries, error);
    this.#pending.add(entries);
    let results: Awaitable<readonly ApplyResult[]>;
    try {
      results = this.inner.applyBatch(entries, reportProgress);
    } catch (error) {
      return onError(error);
    }
    return isPromiseLike(results) ? results.then(onApplied, onError) : onApplied(results);
  }

  /** Call when the state machine has stopped making progress. Returns advice for the operator. */
  onStall(): string | undefined {
    const [oldest = []] = this.#pending;
    return this.#recordFailure(oldest);
  }

  override async restore(
    chunks: AsyncIterable<Uint8Array>,
    expected?: Position,
  ): Promise<Position> {
    const position = await super.restore(chunks, expected);
    this.#deps.progress.write({ applied: position.index, failed: undefined });
    return position;
  }

  override close(): Awaitable<void> {
    this.#deps.progress.close();
    return super.close();
  }

  protected invoke<T>(_method: string, call: () => Awaitable<T>): Awaitable<T> {
    return call();
  }

  #onApplied(entries: readonly Entry[]): void {
    const { progress, skips } = this.#deps;
    const { applied, failed } = progress.current;
    const last = entries.at(-1)?.index ?? 0;
    this.#pending.delete(entries);
    progress.write({
      applied: Math.max(applied, last),
      failed: failed && last < failed.to ? failed : undefined,
    });
    // A stalled entry may have been only slow, and skipped meanwhile.
    if (failed !== undefined && last >= failed.from) skips.reload();
    if (skips.filter(entries) === entries) return;
    throw new ReplicationError(
      "STORAGE_FAILED",
      "this node finished applying an entry that was skipped meanwhile",
      {
        hint: "restart it; in a cluster, first run: nornicctl rejoin --yes",
      },
    );
  }

  #onError(entries: readonly Entry[], error: unknown): never {
    this.#pending.delete(entries);
    if (!(error instanceof ReplicationError) || this.#hasFailed) throw error;
    const { index = 0, lastIndex = index } = error.details;
    this.#hasFailed = true;
    const advice = this.#recordFailure(
      entries.filter((one) => one.index >= index && one.index <= lastIndex),
    );
    if (advice === undefined) throw error;
    const details = { ...error.details, hint: `${error.details.hint}; ${advice}` };
    throw new ReplicationError(error.code, error.message, details, { cause: error.cause });
  }

  /** @returns how to skip the entry; undefined if it cannot be skipped */
  #recordFailure(entries: readonly Entry[]): string | undefined {
    const { progress } = this.#deps;
    const suspects = entries.filter(({ kind }) => kind === "command" || kind === "level");
    const from = suspects[0]?.index;
    if (from === undefined) return undefined;
    const to = suspects.at(-1)?.index ?? from;
    const { applied } = progress.current;
    progress.write({ applied, failed: { from, to } });
    if (to <= applied) return undefined;
    return from === to
      ? `to skip the entry: ${sh`nornicctl skip-entry ${from}`}`
      : "a restart identifies the entry, for nornicctl skip-entry";
  }

  #withSkipped(
    logged: readonly Entry[],
    entries: readonly Entry[],
    results: readonly ApplyResult[],
  ): ApplyResult[] {
    const skipped = logged
      .filter((entry, at) => entry !== entries[at])
      .map(({ index }) => ({ index, ...SKIPPED }));
    for (const { index } of skipped) {
      this.#deps.logger.log("warn", "entry_skipped", `[replication] Skipped entry ${index}`, {
        index,
      });
    }
    return [...results, ...skipped].sort((a, b) => a.index - b.index);
  }
}
