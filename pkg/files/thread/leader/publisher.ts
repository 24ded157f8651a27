import { invariant } from "../../../base/index.ts";
import { messageOf } from "../../../base/message-of.ts";
import { isDiskRefusal, lowDiskReason } from "../../../replication/core/disk-conditions.ts";
import { isTransientCode, ReplicationError } from "../../../replication/errors.ts";
import { delay } from "../../../runtime/index.ts";
import { systemTimers } from "../../../runtime/node/time.ts";
import { freeBytes } from "../../../runtime/node/volume.ts";
import type { FileChange, FilesEntry } from "../../../sqlite/format/files.ts";
import { FILE_LIMITS } from "../../limits.ts";
import type { Fault } from "../../protocol.ts";
import type { MemberDeps, Stay } from "../shared/deps.ts";

/** FS-12: nothing that follows this change may be acknowledged. */
export class Unloggable extends Error {}

export function unloggablePath({ path, cause }: Fault): Unloggable {
  const remedy = "correct that, remove it, or list it in NORNICDB_LOCAL_FILES";
  return new Unloggable(`${path} cannot be replicated (${cause}): ${remedy}`);
}

const isTransient = (error: unknown): boolean =>
  error instanceof ReplicationError && (isTransientCode(error.code) || error.outcome === "unknown");

export interface Sending extends Stay {
  isAwaited(): boolean;
  /** An attempt has failed. It is repeated unless this throws. */
  onFailure(error: unknown): void;
}

/** Packs chunks and changes into entries. Each method throws on a full disk, or a permanent error. */
export class Publisher {
  readonly #deps: Pick<MemberDeps, "host">;
  readonly #sending: Sending;
  readonly #cutNumber: number | undefined;
  #part = 0;
  #chunks = new Map<string, Buffer>();
  #changes: FileChange[] = [];
  #ranges: Buffer[] = [];
  #bytes = 0;

  /** @param cutNumber - makes the changes take effect together, with `finish` */
  constructor(deps: Pick<MemberDeps, "host">, sending: Sending, cutNumber?: number) {
    this.#deps = deps;
    this.#sending = sending;
    this.#cutNumber = cutNumber;
  }

  async addChunk(hash: string, bytes: Buffer): Promise<void> {
    if (this.#chunks.has(hash)) return;
    await this.#makeRoom();
    this.#chunks.set(hash, bytes);
    this.#bytes += bytes.length;
  }

  /** @param ranges - the bytes of its patch */
  async add(change: FileChange, ranges: readonly Buffer[] = []): Promise<void> {
    invariant(this.#cutNumber !== undefined, "FS-4: a change takes effect only with its cut");
    await this.#makeRoom();
    this.#changes.push(change);
    for (const bytes of ranges) this.#ranges.push(bytes);
    this.#bytes += ranges.reduce((sum, { length }) => sum + length, change.path.length);
    this.#bytes += change.content?.data.length ?? 0;
  }

  /** Sends the rest. @param extra - needs an entry even if there is none */
  async finish(extra?: Pick<FilesEntry, "seeded" | "sweeps">): Promise<void> {
    if (this.#chunks.size + this.#changes.length + this.#part > 0 || extra !== undefined)
      await this.#flush(true, extra);
  }

  async #makeRoom(): Promise<void> {
    const { entryBytesMax, entryChangesMax } = FILE_LIMITS;
    if (this.#bytes >= entryBytesMax || this.#changes.length >= entryChangesMax)
      await this.#flush(false);
  }

  /** The same entry is repeated until its outcome is known, so that no older one can follow a newer. */
  async #flush(isLast: boolean, extra?: Pick<FilesEntry, "seeded" | "sweeps">): Promise<void> {
    const { source, term, signal, isAwaited, onFailure } = this.#sending;
    const [number, part, changes] = [this.#cutNumber, this.#part, this.#changes];
    const isPart = number !== undefined && (changes.length > 0 || (isLast && part > 0));
    const entry: FilesEntry = {
      source,
      chunks: [...this.#chunks].map(([hash, { length }]) => [hash, length]),
      changes,
      ...extra,
      ...(isPart && { cut: { number, part, isLast } }),
    };
    const bytes = Buffer.concat([...this.#chunks.values(), ...this.#ranges]);
    [this.#chunks, this.#changes, this.#ranges, this.#bytes] = [new Map(), [], [], 0];
    this.#part += Number(isPart);
    for (let refusals = 0; ;) {
      signal.throwIfAborted();
      try {
        return await this.#deps.host.send(entry, bytes, { term, isAwaited: isAwaited() });
      } catch (error) {
        if (isDiskRefusal(error)) throw error;
        onFailure(error);
        refusals += Number(!isTransient(error));
        if (refusals === FILE_LIMITS.refusalsMax)
          throw new Unloggable(`the log refuses its files: ${messageOf(error)}`);
      }
      await delay(systemTimers, FILE_LIMITS.retryMs, signal);
    }
  }
}

/**
 * Refuses a file before its chunks have filled the disk.
 * @throws ReplicationError `OVERLOADED` if the disk is full; Error if only this file is too large
 */
export function checkSpace(
  { directory, reserveBytes }: Pick<MemberDeps, "directory" | "reserveBytes">,
  bytes: number,
): void {
  const { spaceFactor, fullDiskBytes } = FILE_LIMITS;
  const spareBytes = bytes > 0 ? freeBytes(directory) - reserveBytes : 0;
  if (spaceFactor * bytes <= spareBytes) return;
  if (spareBytes < fullDiskBytes) throw new ReplicationError("OVERLOADED", lowDiskReason(true));
  throw new Error(`the data directory needs free space of ${spaceFactor} times its size`);
}
