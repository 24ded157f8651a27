import { createReadStream } from "node:fs";
import {
  access,
  constants,
  lchown,
  mkdir,
  open,
  readdir,
  rename,
  rm,
  rmdir,
  stat,
  statfs,
} from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { messageOf } from "../../base/message-of.ts";
import type { Random } from "../../runtime/index.ts";
import { BackupError, missingObject } from "../errors.ts";
import { parseIdentityName, parseName } from "../names.ts";
import { isInRange, type NameRange, type ObjectStore, type StoredObject } from "../object-store.ts";
import { VolumeGuard, type VolumeRecord } from "./volume-guard.ts";

const PARTIAL = /(\.[0-9a-f]{16})?\.partial$/;
const TOP_LEVEL = /^(writer|manifest|(contest|replace|handover|0)-[^/]*)$/;
/** Timelines, and those of the regions one level below. */
const DEPTH_MAX = 3;
const READ_BYTES = 1024 * 1024;

const codeOf = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;

function isOwnPartial(file: string): boolean {
  if (!PARTIAL.test(file)) return false;
  const name = file.replace(PARTIAL, "");
  return TOP_LEVEL.test(name) || (parseName(name) ?? parseIdentityName(name)) !== undefined;
}

/** Whether a file or directory with this path can hold an object of the range. */
function mayContain(path: string, range: NameRange): boolean {
  const bounds = [range.prefix, range.after];
  return isInRange(path, range) || bounds.some((bound) => bound?.startsWith(`${path}/`));
}

async function syncDirectory(path: string): Promise<void> {
  // Windows cannot sync a directory.
  if (process.platform === "win32") return;
  const handle = await open(path, "r");
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/**
 * A backup in a directory. Each method makes one system call at a time and never abandons it, so a
 * hung network file system cannot occupy the thread pool that syncs the WAL.
 */
export class DirectoryStore implements ObjectStore {
  readonly url: string;
  readonly concurrency = 1;
  readonly #root: string;
  readonly #freeBytesMin: number;
  readonly #random: Random;
  readonly #guard: VolumeGuard | undefined;

  /** @param freeBytesMin - space to leave on the volume, which may also hold the database */
  constructor(url: string, freeBytesMin: number, random: Random, volume?: VolumeRecord) {
    this.#random = random;
    this.url = url;
    this.#root = fileURLToPath(url);
    this.#freeBytesMin = freeBytesMin;
    this.#guard = volume && new VolumeGuard(this.#root, volume);
  }

  async #checkVolume(): Promise<void> {
    await this.#guard?.check().catch((error: unknown) => {
      throw error instanceof BackupError ? error : this.#unavailable(error);
    });
  }

  async list(range: NameRange = {}): Promise<StoredObject[]> {
    await this.#checkVolume();
    const objects: StoredObject[] = [];
    for await (const { name, size } of this.#walk("", 1, range)) {
      if (PARTIAL.test(name) || !isInRange(name, range)) continue;
      objects.push({ name, sizeBytes: size });
      if (range.firstOnly) break;
    }
    return objects;
  }

  async *#walk(
    prefix: string,
    depth: number,
    range: NameRange = {},
  ): AsyncGenerator<{ name: string; size: number; mtimeMs: number }> {
    const ifPresent = (error: unknown) => {
      if (codeOf(error) === "ENOENT") return undefined;
      throw this.#unavailable(error);
    };
    const names = await readdir(join(this.#root, prefix)).catch(ifPresent);
    for (const name of (names ?? []).filter((one) => one !== "lost+found").sort()) {
      if (!mayContain(prefix + name, range)) continue;
      const found = await stat(join(this.#root, prefix, name)).catch(ifPresent);
      if (found?.isFile()) yield { name: prefix + name, size: found.size, mtimeMs: found.mtimeMs };
      else if (found?.isDirectory() && depth < DEPTH_MAX)
        yield* this.#walk(`${prefix}${name}/`, depth + 1, range);
    }
  }

  async put(name: string, body: AsyncIterable<Uint8Array>): Promise<void> {
    const path = join(this.#root, name);
    // Two leaders can write the same name at once.
    const partial = `${path}.${Buffer.from(this.#random.bytes(8)).toString("hex")}.partial`;
    await this.#checkVolume();
    try {
      const created = await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      for (let at = dirname(path); created !== undefined && at.length >= created.length;) {
        await inheritOwner(at, dirname(created));
        at = dirname(at);
        await syncDirectory(at);
      }
      await this.#write(partial, body);
      await rename(partial, path);
      await syncDirectory(dirname(path));
      await this.#guard?.remember();
    } catch (error) {
      await rm(partial, { force: true }).catch(() => {});
      throw this.#unavailable(error);
    }
  }

  async #write(path: string, body: AsyncIterable<Uint8Array>): Promise<void> {
    const handle = await open(path, "w", 0o600);
    try {
      await inheritOwner(path, this.#root);
      for await (const part of body) {
        await this.#checkSpace(part.length);
        await handle.writeFile(part);
      }
      await handle.datasync();
    } finally {
      await handle.close();
    }
  }

  async #checkSpace(bytes: number): Promise<void> {
    const { bavail, bsize } = await statfs(this.#root);
    if (bavail * bsize - bytes < this.#freeBytesMin)
      throw new Error(`its volume has only ${bavail * bsize} bytes free`);
  }

  async rehearse(): Promise<void> {
    try {
      await access(this.#root, constants.W_OK);
      await this.#checkSpace(0);
    } catch (error) {
      // The first upload creates the directory.
      if (codeOf(error) !== "ENOENT") throw this.#unavailable(error);
    }
  }

  async *get(name: string, firstBytes = READ_BYTES): AsyncIterable<Uint8Array> {
    await this.#checkVolume();
    try {
      yield* createReadStream(join(this.#root, name), { highWaterMark: firstBytes });
    } catch (error) {
      throw codeOf(error) === "ENOENT" ? missingObject(name) : this.#unavailable(error);
    }
  }

  async delete(name: string): Promise<void> {
    const path = join(this.#root, name);
    await rm(path, { force: true }).catch((error) => Promise.reject(this.#unavailable(error)));
    // Fails unless this was the timeline's last object.
    if (name.includes("/")) await rmdir(dirname(path)).catch(() => {});
  }

  async removeIncomplete(beforeMs: number): Promise<void> {
    for await (const { name, mtimeMs } of this.#walk("", 1))
      if (isOwnPartial(name) && mtimeMs < beforeMs) await this.delete(name);
  }

  close(): void {}

  #unavailable(cause: unknown): BackupError {
    const hint = "check the directory's path, permissions and free space";
    return new BackupError("BACKUP_UNAVAILABLE", `${this.url}: ${messageOf(cause)}`, hint, {
      cause,
    });
  }
}

/** The node's user must be able to use what a node or nornicctl has created as root. */
async function inheritOwner(path: string, directory: string): Promise<void> {
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = await stat(directory);
  if (uid !== 0) await lchown(path, uid, gid).catch(() => {});
}
