import { asBuffer } from "../../base/bytes.ts";
import { readFile, replaceFile } from "../../runtime/files.ts";
import type { FileSystem } from "../../runtime/index.ts";
import { decodeEnvelope } from "../command-envelope.ts";
import { entryChecksum } from "../outcomes/outcome-log.ts";
import { decodeLevel, encodeLevel } from "../ports/format-level.ts";
import type { Entry, PeerPayload } from "../ports/index.ts";
import { PayloadFields } from "../wire/fields.ts";

/** In the replication directory. */
export const APPLY_DIRECTORY = "apply";
const FILE_NAME = /^skip-\d+-\d+\.json$/;
/** The number of later entries in which retries of a skipped request are skipped too. Never change it. */
const RETRY_ENTRIES = 200_000;
/** The newest decisions that a node sends to its peers. */
const SHARED_MAX = 1_000;

/** The decision to skip an entry, as it is stored and sent. */
export type Skip = {
  readonly index: number;
  /** Covers the entry's term and payload. */
  readonly checksum: number;
  /** Empty if the entry has none. */
  readonly request_id: string;
};

export function skipOf(entry: Entry): Skip {
  const command = entry.kind === "level" ? decodeLevel(entry.payload)?.command : entry.payload;
  const requestId = command === undefined ? "" : decodeEnvelope(command).requestId;
  return { index: entry.index, checksum: entryChecksum(entry) >>> 0, request_id: requestId };
}

/** Reads the optional field `skips`. @throws ReplicationError `INVALID` */
export function decodeSkips(payload: PeerPayload): Skip[] {
  const fields = new PayloadFields(payload, "skips");
  return fields.value("skips") === undefined
    ? []
    : fields.list("skips", SHARED_MAX).map(decodeSkip);
}

function decodeSkip(payload: PeerPayload): Skip {
  const fields = new PayloadFields(payload, "skip");
  const requestId = fields.value("request_id") === "" ? "" : fields.text("request_id", 128);
  return {
    index: fields.count("index"),
    checksum: fields.count("checksum"),
    request_id: requestId,
  };
}

const nameOf = ({ index, checksum }: Skip): string => `skip-${index}-${checksum}.json`;

/** The skipped entries. Each has its own file, so that a node and nornicctl can both add one. */
export class SkipList {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #skips = new Map<string, Skip>();
  #writing: Promise<unknown> = Promise.resolve();

  constructor(fileSystem: FileSystem, replicationDir: string) {
    this.#fileSystem = fileSystem;
    this.#directory = `${replicationDir}/${APPLY_DIRECTORY}`;
    this.reload();
  }

  get size(): number {
    return this.#skips.size;
  }

  newest(): Skip[] {
    return [...this.#skips.values()].sort((a, b) => a.index - b.index).slice(-SHARED_MAX);
  }

  has(skip: Skip): boolean {
    return this.#skips.has(nameOf(skip));
  }

  reload(): void {
    if (!this.#fileSystem.exists(this.#directory)) return;
    for (const name of this.#fileSystem.list(this.#directory)) {
      if (!FILE_NAME.test(name) || this.#skips.has(name)) continue;
      const bytes = readFile(this.#fileSystem, `${this.#directory}/${name}`);
      this.#skips.set(name, decodeSkip(JSON.parse(bytes.toString())));
    }
  }

  /** Takes effect at once, and is durable when the promise resolves. */
  add(skip: Skip): Promise<void> {
    const path = `${this.#directory}/${nameOf(skip)}`;
    this.#skips.set(nameOf(skip), skip);
    const written = this.#writing.then(async () => {
      if (this.#fileSystem.exists(path)) return;
      await this.#fileSystem.makeDirectory(this.#directory);
      await replaceFile(this.#fileSystem, path, `${JSON.stringify(skip)}\n`);
    });
    this.#writing = written.catch(() => {});
    return written;
  }

  /** Replaces each skipped entry by one without a command. Returns `entries` if there is none. */
  filter(entries: readonly Entry[]): readonly Entry[] {
    if (this.#skips.size === 0) return entries;
    const first = entries[0]?.index ?? 0;
    const near = [...this.#skips.values()].filter(({ index }) => first <= index + RETRY_ENTRIES);
    const isSkipped = (entry: Entry) => near.some((skip) => covers(skip, entry));
    if (!entries.some(isSkipped)) return entries;
    return entries.map((entry) => (isSkipped(entry) ? emptied(entry) : entry));
  }
}

function covers({ index, checksum, request_id: requestId }: Skip, entry: Entry): boolean {
  if (entry.index === index) return entryChecksum(entry) >>> 0 === checksum;
  if (entry.index < index || entry.index > index + RETRY_ENTRIES) return false;
  if (entry.kind !== "command" || requestId === "") return false;
  // An id without escaped characters can be searched for, which avoids decoding every entry.
  if (/^[\w-]+$/.test(requestId) && !asBuffer(entry.payload).includes(requestId)) return false;
  return decodeEnvelope(entry.payload).requestId === requestId;
}

function emptied({ index, term, kind, payload }: Entry): Entry {
  const level = kind === "level" ? decodeLevel(payload)?.level : undefined;
  if (level !== undefined) return { index, term, kind, payload: encodeLevel(level) };
  return { index, term, kind: "noop", payload: new Uint8Array() };
}
