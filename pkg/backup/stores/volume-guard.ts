import { opendir, readFile, realpath, stat, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { isMountPoint } from "../../runtime/node/volume.ts";
import { BackupError } from "../errors.ts";
import { expectedMounts } from "./expected-mounts.ts";

/** Where a node remembers the volume of its backup directory. */
export interface VolumeRecord {
  readonly path: string;
  /** Only the node itself writes the record. */
  readonly isWritable?: boolean;
  /** Whether the node has used this directory, possibly under a release without the record. */
  readonly wasUsed?: boolean;
}

interface Volume {
  readonly root: string;
  readonly mountPoint: string;
  readonly parentInode: string | undefined;
}

/**
 * BK-19: tells a backup directory that is new or was deleted from one whose volume is not mounted.
 * The record is lost with the node's disk, so the machine's list of mounts counts too. Device numbers
 * change between mounts, so the record holds none.
 */
export class VolumeGuard {
  readonly #root: string;
  readonly #record: VolumeRecord;
  #seen: Volume | undefined;
  #expected: readonly string[] | undefined;

  constructor(root: string, record: VolumeRecord) {
    this.#root = root;
    this.#record = record;
  }

  /** @throws BackupError `BACKUP_UNAVAILABLE` */
  async check(): Promise<void> {
    const root = this.#root;
    const content = await contentOf(root);
    this.#expected ??= await expectedMounts(root);
    const absent = this.#expected.find((point) => !isMountPoint(point));
    if (absent !== undefined)
      throw unmounted(
        `nothing is mounted at ${absent}`,
        "remove its entry in /etc/fstab or its mount unit, and restart the node",
      );
    if (content === "present") return this.remember();
    const parentInode = await inodeOf(dirname(root));
    const known = this.#seen ?? (await this.#read());
    const isSameParent = known
      ? parentInode === known.parentInode
      : !this.#record.wasUsed || parentInode !== undefined;
    if (content === "absent" && !isSameParent)
      throw unmounted(`${root} no longer exists`, "create that directory");
    if (known === undefined) return;
    if ((await mountPointOf(known.mountPoint).catch(() => undefined)) !== known.mountPoint)
      throw unmounted(
        `nothing is mounted at ${known.mountPoint}`,
        `delete ${this.#record.path} and restart the node`,
      );
  }

  /** Call when the directory holds an object. */
  async remember(): Promise<void> {
    if (this.#seen !== undefined) return;
    const root = this.#root;
    this.#seen = {
      root,
      mountPoint: await mountPointOf(root),
      parentInode: await inodeOf(dirname(root)),
    };
    const text = JSON.stringify(this.#seen);
    if (!this.#record.isWritable || text === JSON.stringify(await this.#read())) return;
    // A full data disk must not stop the backup.
    await writeFile(this.#record.path, text, { flush: true, mode: 0o600 }).catch(() => {});
  }

  async hasHeldObjects(): Promise<boolean> {
    return (await this.#read()) !== undefined;
  }

  async #read(): Promise<Volume | undefined> {
    const found = await readFile(this.#record.path, "utf8")
      .then(JSON.parse)
      .catch(() => undefined);
    return found?.root === this.#root ? found : undefined;
  }
}

function unmounted(message: string, alternative: string): BackupError {
  const hint = `mount the backup's volume; to start a new backup instead, ${alternative}`;
  return new BackupError("BACKUP_UNAVAILABLE", message, hint);
}

async function contentOf(directory: string): Promise<"present" | "empty" | "absent"> {
  try {
    for await (const _ of await opendir(directory)) return "present";
    return "empty";
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return "absent";
    throw error;
  }
}

function inodeOf(path: string): Promise<string | undefined> {
  return stat(path, { bigint: true }).then(
    ({ ino }) => String(ino),
    () => undefined,
  );
}

async function mountPointOf(path: string): Promise<string> {
  let at = await realpath(path);
  const { dev } = await stat(at);
  while (dirname(at) !== at && (await stat(dirname(at))).dev === dev) at = dirname(at);
  return at;
}
