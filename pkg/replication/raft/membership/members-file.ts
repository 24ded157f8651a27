import type { JsonValue, LogIndex, Position } from "../../../base/index.ts";
import { isSafeCount, toLogIndex, toTerm } from "../../../base/index.ts";
import { readFile, replaceFile } from "../../../runtime/files.ts";
import type { FileSystem } from "../../../runtime/index.ts";
import { ReplicationError } from "../../errors.ts";
import { type ConfigEntry, encodeMembership, toMembership } from "../core/membership.ts";

const FILE = "members.json";
const FORMAT = 1;
const BYTES_MAX = 1024 * 1024;

/** The membership state that a compacted log no longer holds. */
export interface StoredMembers {
  /** The stored cluster configurations, by ascending log index. */
  readonly configs: readonly ConfigEntry[];
  /** Position of a snapshot whose install has started but not finished. */
  readonly installing: Position | null;
}

/**
 * Stores the configurations removed from the log by compaction or a snapshot. Writes are atomic.
 */
export class MembersFile {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  #writing: Promise<void> = Promise.resolve();

  constructor(fileSystem: FileSystem, directory: string) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
  }

  /** @throws ReplicationError `STORAGE_FAILED` if the file exists but cannot be parsed */
  read(): StoredMembers {
    const path = `${this.#directory}/${FILE}`;
    if (!this.#fileSystem.exists(path)) return { configs: [], installing: null };
    const bytes = readFile(this.#fileSystem, path, BYTES_MAX);
    try {
      return toStoredMembers(JSON.parse(bytes.toString()) as JsonValue);
    } catch (cause) {
      throw new ReplicationError(
        "STORAGE_FAILED",
        `${path} is not a members file that this version can read`,
        { hint: "remove this node from the cluster, wipe its data directory, and add it again" },
        { cause },
      );
    }
  }

  /** Durable on return. Concurrent calls are serialized in call order. */
  write(stored: StoredMembers): Promise<void> {
    const written = this.#writing.then(() => this.#write(stored));
    this.#writing = written.catch(() => {});
    return written;
  }

  #write({ configs, installing }: StoredMembers): Promise<void> {
    const text = JSON.stringify({
      format: FORMAT,
      configs: configs.map(({ index, membership }) => ({
        index,
        membership: JSON.parse(Buffer.from(encodeMembership(membership)).toString("utf8")),
      })),
      installing,
    });
    return replaceFile(this.#fileSystem, `${this.#directory}/${FILE}`, `${text}\n`);
  }
}

type Fields = { readonly [name: string]: JsonValue };

function toStoredMembers(value: JsonValue): StoredMembers {
  const { format, configs, installing } = value as Fields;
  if (format !== FORMAT || !Array.isArray(configs)) throw new Error(`format ${String(format)}`);
  return {
    configs: configs.map(toConfigEntry),
    installing: installing === null ? null : toPosition(installing as Fields),
  };
}

function toPosition({ index, term }: Fields): Position {
  if (!isSafeCount(index) || !isSafeCount(term)) throw new Error("installing is not a position");
  return { index: toLogIndex(index), term: toTerm(term) };
}

/** @throws Error if the value is not a valid configuration entry */
export function toConfigEntry(value: JsonValue): ConfigEntry {
  const { index, membership } = value as Fields;
  const known = membership === undefined ? undefined : toMembership(membership);
  if (!isSafeCount(index) || known === undefined) throw new Error("invalid membership entry");
  return { index: index as LogIndex, membership: known };
}

/** Returns the newest configuration at or below `index`, and all later ones. */
export function neededFrom(configs: readonly ConfigEntry[], index: number): readonly ConfigEntry[] {
  const at = configs.findLastIndex((config) => config.index <= index);
  return at <= 0 ? configs : configs.slice(at);
}
