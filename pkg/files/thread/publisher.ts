import { isDiskRefusal } from "../../replication/core/disk-conditions.js";
import { delay } from "../../runtime/index.js";
import { systemTimers } from "../../runtime/node/time.js";
import {
  chunksOf,
  FILE_CHUNK_BYTES,
  type FileChange,
  type FilesEntry,
} from "../../sqlite/format/files.js";
import { ChangedMeanwhile, hashOf, type Pause, readChunk } from "../disk/read-disk.js";
import { FILE_LIMITS } from "../limits.js";
import type { FilesHost } from "../protocol.js";
import type { ReplicaAccess } from "./replica-access.js";

export interface PublisherDeps {
  readonly host: Pick<FilesHost, "send">;
  readonly replica: ReplicaAccess;
  readonly source: string;
  readonly term: number | undefined;
  /** Ends the retries. */
  readonly signal: AbortSignal;
  isAwaited(): boolean;
  /** An attempt has failed. It is repeated unless this throws. */
  onFailure(error: unknown): void;
}

/** The index at which a change has taken effect; 0 if its base is outdated; or why the log has no space. */
export type Outcome = number | Error;

/** Packs changes, and the chunks that the log lacks, into entries. */
export class Publisher {
  readonly #deps: PublisherDeps;
  #chunks = new Map<string, Buffer>();
  #changes: { readonly change: FileChange; onDone(outcome: Outcome): void }[] = [];
  #bytes = 0;

  constructor(deps: PublisherDeps) {
    this.#deps = deps;
  }

  get source(): string {
    return this.#deps.source;
  }

  /** What the totals of the log do not include yet. */
  get queued(): readonly FileChange[] {
    return this.#changes.map(({ change }) => change);
  }

  /**
   * `onDone` is called once the change has been sent, which may need a `flush`.
   * @throws ChangedMeanwhile if the file no longer has the change's content
   */
  async add(
    change: FileChange,
    bytes: { readonly file: string; readonly pause: Pause; onProgress(doneBytes: number): void },
    onDone: (outcome: Outcome) => void,
  ): Promise<void> {
    for (const [number, hash] of chunksOf(change.content).entries()) {
      if (this.#chunks.has(hash) || (await this.#deps.replica.get()).hasChunk(hash)) continue;
      const chunk = readChunk(bytes.file, change.content?.size ?? 0, number);
      if (hashOf(chunk) !== hash) throw new ChangedMeanwhile();
      this.#chunks.set(hash, chunk);
      this.#bytes += chunk.length;
      if (this.#bytes < FILE_LIMITS.entryBytesMax) continue;
      const refusal = await this.flush();
      if (refusal !== undefined) return onDone(refusal);
      bytes.onProgress(number * FILE_CHUNK_BYTES + chunk.length);
      await bytes.pause();
    }
    this.#changes.push({ change, onDone });
    this.#bytes += change.path.length + (change.content?.data.length ?? 0);
    if (this.#changes.length >= FILE_LIMITS.entryChangesMax) await this.flush();
  }

  /** @returns the error if the leader's disk is too full for the entry */
  async flush(extra?: Pick<FilesEntry, "seeded" | "sweeps">): Promise<Error | undefined> {
    const [chunks, changes] = [this.#chunks, this.#changes];
    if (chunks.size + changes.length === 0 && extra === undefined) return undefined;
    [this.#chunks, this.#changes, this.#bytes] = [new Map(), [], 0];
    const entry: FilesEntry = {
      source: this.#deps.source,
      chunks: [...chunks].map(([hash, { length }]) => [hash, length]),
      changes: changes.map(({ change }) => change),
      ...extra,
    };
    const result = await this.#send(entry, Buffer.concat([...chunks.values()]));
    for (const [at, { onDone }] of changes.entries())
      onDone(Array.isArray(result) ? (result[at] ?? 0) : result);
    return Array.isArray(result) ? undefined : result;
  }

  /** The same entry is repeated until its outcome is known, so that no older one can follow a newer. */
  async #send(entry: FilesEntry, bytes: Buffer): Promise<number[] | Error> {
    const { host, term, signal, isAwaited, onFailure } = this.#deps;
    for (;;) {
      signal.throwIfAborted();
      try {
        return await host.send(entry, bytes, { term, isAwaited: isAwaited() });
      } catch (error) {
        if (isDiskRefusal(error)) return error as Error;
        onFailure(error);
      }
      await delay(systemTimers, FILE_LIMITS.retryMs, signal);
    }
  }
}
