import { crc32 } from "node:zlib";
import { messageOf } from "../../../base/message-of.ts";
import { readFile, replaceFile, writeAndClose } from "../../../runtime/files.ts";
import type { FileSystem } from "../../../runtime/index.ts";
import type { PeerPayload } from "../../ports/index.ts";
import { PayloadFields } from "../../wire/index.ts";
import type { StoredLease } from "../lease.ts";
import { ARBITER_LIMITS } from "../limits.ts";
import { storedJson, toStored } from "../stored-lease.ts";

const FORMAT = 1;
const SUFFIX = ".json";
const TEMP_SUFFIX = ".tmp";

/**
 * Stores each cluster's lease record in its own file and replaces the file atomically, so a crash
 * leaves the old record or the new one. An unreadable record is never skipped, because the same
 * epoch could then be granted twice.
 */
export class RecordFiles {
  readonly #directory: string;
  readonly #fileSystem: FileSystem;

  constructor(directory: string, fileSystem: FileSystem) {
    this.#directory = directory;
    this.#fileSystem = fileSystem;
  }

  /**
   * Returns the stored lease records by cluster name.
   * @throws Error naming the corrupt file
   */
  async readAll(): Promise<ReadonlyMap<string, StoredLease>> {
    await this.#fileSystem.makeDirectory(this.#directory);
    const found = new Map<string, StoredLease>();
    for (const name of this.#fileSystem.list(this.#directory)) {
      const path = `${this.#directory}/${name}`;
      if (name.endsWith(TEMP_SUFFIX)) this.#fileSystem.remove(path);
      else if (name.endsWith(SUFFIX)) {
        found.set(name.slice(0, -SUFFIX.length), this.#read(path, name));
      }
    }
    return found;
  }

  /** @throws Error if the next start could not read the cluster's record */
  verify(cluster: string): void {
    const name = `${cluster}${SUFFIX}`;
    this.#read(`${this.#directory}/${name}`, name);
  }

  /** Writes, syncs and removes a file beside the records. Calls must not overlap. */
  async testWrite(): Promise<void> {
    const path = `${this.#directory}/rehearsal${TEMP_SUFFIX}`;
    if (this.#fileSystem.exists(path)) this.#fileSystem.remove(path);
    await writeAndClose(this.#fileSystem.open(path, "create"), "\n");
    this.#fileSystem.remove(path);
  }

  #read(path: string, name: string): StoredLease {
    const bytes = readFile(this.#fileSystem, path, ARBITER_LIMITS.recordBytesMax);
    try {
      return parse(bytes.toString(), name.slice(0, -SUFFIX.length));
    } catch (cause) {
      const reason = messageOf(cause);
      throw new Error(
        `${path} is corrupt (${reason}); the witness does not start, because two nodes could ` +
          "become primary. While the primary of that cluster runs, move the file away and start again",
        { cause },
      );
    }
  }

  /**
   * Replaces the cluster's lease record, and resolves once the new one is durable. After a failure,
   * a restart may find either the old or the new record.
   */
  write(cluster: string, stored: StoredLease): Promise<void> {
    const path = `${this.#directory}/${cluster}${SUFFIX}`;
    return replaceFile(this.#fileSystem, path, render(cluster, stored));
  }
}

function render(cluster: string, stored: StoredLease): string {
  const record = { format: FORMAT, cluster, ...storedJson(stored) };
  return `${JSON.stringify({ ...record, crc32: crc32(JSON.stringify(record)) })}\n`;
}

function parse(text: string, cluster: string): StoredLease {
  const fields = new PayloadFields(JSON.parse(text) as PeerPayload, "record");
  if (fields.count("format") !== FORMAT) throw fields.bad("format", String(FORMAT));
  const stored = toStored(fields);
  if (render(cluster, stored) !== text) throw new Error("checksum mismatch");
  return stored;
}
