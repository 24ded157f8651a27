import { crc32 } from "node:zlib";
import {
  isSafeCount,
  type JsonValue,
  type LogIndex,
  type NodeId,
  type Position,
  parseNodeId,
  type Term,
  toLogIndex,
  toTerm,
} from "../../base/index.ts";
import { readFile, replaceFile } from "../../runtime/files.ts";
import type { Clock, File, FileSystem, Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Entry, EntryKind } from "../ports/index.ts";
import { removeIncrementally } from "../snapshot/index.ts";
import { LineReader } from "./line-reader.ts";
import { ReplayJournal } from "./replay-journal.ts";

/** In the replication directory. */
export const SALVAGE_DIRECTORY = "salvage";
const SUFFIX = ".salvage";
const FORMAT = 1;
/**
 * Payload bytes per read when log entries that a failover discarded are copied to a recovery file
 * (a salvage file).
 */
export const SALVAGE_READ_BYTES = 1024 * 1024;
const COMMAND_KEY = ',"command":';
const ID = /^[0-9]{1,16}-[0-9]{1,16}-[0-9]{1,16}$/;

/** Describes one salvage file: a divergent log tail that was saved before truncation. */
export interface SalvageSummary {
  /**
   * The file's id in admin commands. It consists of the first entry's index and term, and the
   * creation time.
   */
  readonly id: string;
  readonly node: NodeId;
  readonly first: LogIndex;
  readonly last: LogIndex;
  /** The new primary, whose log lacks these entries. */
  readonly primary: NodeId;
  readonly epoch: Term;
  /** Creation time, in wall-clock milliseconds. */
  readonly at: number;
  readonly commands: number;
  readonly sizeBytes: number;
  /** Null if the file has not been replayed. */
  readonly replayedAt: number | null;
  /** The number of writes that the last replay could not apply. */
  readonly refused: number;
  /**
   * Path of a snapshot of the node's state. One is saved if the log was already compacted past the
   * point where it diverged, because the file may then lack some of the divergent writes.
   */
  readonly state: string | null;
  /** The number of divergent entries before `first`, whose result only the set-aside data has. */
  readonly compacted: number;
}

/** A write that a replay could not apply. */
export type RefusedWrite = {
  readonly index: number;
  readonly code: string;
  readonly message: string;
};

export interface SalvagedEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  readonly payload: Uint8Array;
  /** The command is known to have had no effect on the former primary. */
  readonly isRejected?: boolean | undefined;
}

export interface SalvageOrigin {
  readonly node: NodeId;
  readonly primary: NodeId;
  readonly epoch: Term;
  readonly first: Position;
  readonly last: LogIndex;
  readonly compacted?: number;
}

/**
 * Stores the writes that this node had and the new primary lacks. Each divergent tail is one JSON
 * Lines file: a header with its origin, the entries, and a trailer with a CRC32.
 */
export class SalvageFiles {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;
  readonly #clock: Clock;
  readonly #timers: Timers;
  /** The last listing; undefined after a change. */
  #listed: readonly SalvageSummary[] | undefined;

  constructor(deps: {
    readonly fileSystem: FileSystem;
    readonly directory: string;
    readonly clock: Clock;
    readonly timers: Timers;
  }) {
    this.#timers = deps.timers;
    this.#fileSystem = deps.fileSystem;
    this.#directory = deps.directory;
    this.#clock = deps.clock;
  }

  /**
   * Saves a log tail. `read` must return at least one entry, starting at the given index.
   * @param keepState - saves a snapshot in this directory and resolves with its file name; passed
   * if the log does not hold all divergent writes
   * @returns the id of the durable file, which is an earlier one if that holds the same tail
   */
  async write(
    origin: SalvageOrigin,
    read: (from: LogIndex) => readonly SalvagedEntry[],
    keepState: () => Promise<string | null> = async () => null,
  ): Promise<string> {
    await this.#fileSystem.makeDirectory(this.#directory);
    const at = this.#clock.wallMs();
    const id = `${origin.first.index}-${origin.first.term}-${at}`;
    const temporary = `${this.#directory}/${id}.tmp`;
    if (this.#fileSystem.exists(temporary)) this.#fileSystem.remove(temporary);
    const file = this.#fileSystem.open(temporary, "create");
    let state: string | null;
    try {
      const written = writeAll(file, origin, at, read);
      // Save the entries before taking the snapshot: while a long snapshot runs, the node may
      // follow yet another primary and truncate its log.
      state = await keepState();
      const end = { ...written.end, ...(state === null ? {} : { state }) };
      file.write(Buffer.from(`${JSON.stringify(end)}\n`), written.bytes);
      await file.sync();
    } catch (error) {
      file.close();
      this.#fileSystem.remove(temporary);
      throw error;
    }
    file.close();
    // A restart or another failover before the truncation salvages the same tail again.
    const earlier = this.list().find(
      (one) =>
        one.first === origin.first.index &&
        one.last === origin.last &&
        (state === null || one.state === this.#stateAt(state)) &&
        this.#hasSameEntries(one.id, temporary),
    );
    if (earlier === undefined) this.#fileSystem.rename(temporary, this.#path(id));
    else this.#fileSystem.remove(temporary);
    this.#listed = undefined;
    await this.#fileSystem.syncDirectory(this.#directory);
    return earlier?.id ?? id;
  }

  /** Whether the salvage file `id` is intact and has the entries of the file at `path`. */
  #hasSameEntries(id: string, path: string): boolean {
    const file = this.#fileSystem.open(path, "read");
    try {
      const reader = new LineReader(file);
      reader.next();
      for (const entry of this.entries(id))
        if (toLine(entry) !== `${reader.next()}\n`) return false;
      return true;
    } catch (error) {
      if (error instanceof ReplicationError) return false;
      throw error;
    } finally {
      file.close();
    }
  }

  /** Lists the files, oldest first, skipping unreadable ones. */
  list(): readonly SalvageSummary[] {
    this.#listed = this.#readAll();
    return this.#listed;
  }

  /** Like `list`, but reads the disk only after a change, and omits what a failing disk withholds. */
  cachedList(): readonly SalvageSummary[] {
    try {
      return this.#listed ?? this.list();
    } catch {
      return [];
    }
  }

  #readAll(): readonly SalvageSummary[] {
    if (!this.#fileSystem.exists(this.#directory)) return [];
    const ids = this.#fileSystem
      .list(this.#directory)
      .filter((name) => name.endsWith(SUFFIX))
      .map((name) => name.slice(0, -SUFFIX.length));
    const found = ids.flatMap((id) => {
      try {
        return [this.#summary(id)];
      } catch (error) {
        if (error instanceof ReplicationError) return [];
        throw error;
      }
    });
    return found.sort((a, b) => a.at - b.at || a.first - b.first);
  }

  /**
   * Returns the description of the salvage file `id`.
   * @throws ReplicationError `NOT_FOUND`; `STORAGE_FAILED` if the file is corrupt
   */
  summary(id: string): SalvageSummary {
    this.#check(id);
    return this.#summary(id);
  }

  /**
   * Yields the entries in order, after verifying the checksum of the whole file.
   * @throws ReplicationError as {@link summary}
   */
  *entries(id: string): Generator<SalvagedEntry> {
    this.#check(id);
    const { file, reader } = this.#open(id);
    try {
      this.#verify(id, file);
      reader.next();
      for (let line = reader.next(); line !== undefined; line = reader.next()) {
        if (line.startsWith('{"index":')) yield toEntry(line);
      }
    } finally {
      file.close();
    }
  }

  /**
   * Opens the journal that records the progress of this file's replay. The caller must close it.
   * @throws ReplicationError `NOT_FOUND`
   */
  openJournal(id: string): ReplayJournal {
    this.#check(id);
    return new ReplayJournal(this.#fileSystem, this.#journalPath(id));
  }

  /** The writes that the last replay refused, as far as it listed them. */
  refusals(id: string): readonly RefusedWrite[] {
    this.#check(id);
    return (this.#replayRecord(id)?.refusals ?? []) as readonly RefusedWrite[];
  }

  /**
   * Records durably that the file has been replayed.
   * @param refused - the number of refused writes, of which `refusals` lists the first
   */
  async markReplayed(
    id: string,
    refused = 0,
    refusals: readonly RefusedWrite[] = [],
  ): Promise<void> {
    this.#check(id);
    const record = { at: this.#clock.wallMs(), ...(refused > 0 && { refused, refusals }) };
    const text = `${JSON.stringify(record)}\n`;
    await replaceFile(this.#fileSystem, this.#replayedPath(id), text);
    this.#listed = undefined;
  }

  /**
   * Deletes the file, and its snapshot unless another salvage file shares it.
   * @throws ReplicationError `NOT_FOUND`
   */
  async discard(id: string): Promise<void> {
    this.#check(id);
    const files = this.list();
    const state = files.find((file) => file.id === id)?.state ?? null;
    const isShared = files.some((file) => file.id !== id && file.state === state);
    if (state !== null && !isShared)
      await removeIncrementally(this.#fileSystem, state, this.#timers);
    for (const path of [this.#replayedPath(id), this.#journalPath(id)]) {
      if (this.#fileSystem.exists(path)) this.#fileSystem.remove(path);
    }
    this.#fileSystem.remove(this.#path(id));
    this.#listed = undefined;
    await this.#fileSystem.syncDirectory(this.#directory);
  }

  #path(id: string): string {
    return `${this.#directory}/${id}${SUFFIX}`;
  }

  #journalPath(id: string): string {
    return `${this.#directory}/${id}.journal`;
  }

  #replayedPath(id: string): string {
    return `${this.#directory}/${id}.replayed`;
  }

  /**
   * Throws `NOT_FOUND` unless the salvage file exists. The id is user input, so its format is
   * checked to prevent path traversal.
   */
  #check(id: string): void {
    if (ID.test(id) && this.#fileSystem.exists(this.#path(id))) return;
    throw new ReplicationError("NOT_FOUND", `there is no salvage file ${JSON.stringify(id)}`, {
      field: "id",
      hint: "nornicctl salvage list",
    });
  }

  #open(id: string): { readonly file: File; readonly reader: LineReader } {
    const file = this.#fileSystem.open(this.#path(id), "read");
    return { file, reader: new LineReader(file) };
  }

  #summary(id: string): SalvageSummary {
    const { file, reader } = this.#open(id);
    try {
      const head = parse(reader.next(), this.#path(id));
      const tail = parse(lastLine(file), this.#path(id));
      const node = parseNodeId(String(head.node));
      const primary = parseNodeId(String(head.primary));
      const { format, first, last, epoch, at } = head;
      const known =
        format === FORMAT && isSafeCount(first) && isSafeCount(last) && isSafeCount(epoch);
      if (!known || node === undefined || primary === undefined || !isSafeCount(tail.commands)) {
        throw corrupt(this.#path(id), "its header or trailer is invalid");
      }
      return {
        id,
        node,
        primary,
        first: toLogIndex(first),
        last: toLogIndex(last),
        epoch: toTerm(epoch),
        at: Number(at),
        commands: tail.commands,
        sizeBytes: file.sizeBytes(),
        ...this.#lastReplay(id),
        state: this.#stateAt(tail.state),
        compacted: Number(head.compacted ?? 0),
      };
    } finally {
      file.close();
    }
  }

  #stateAt(name: JsonValue | undefined): string | null {
    const path = `${this.#directory}/${name}`;
    return typeof name === "string" && this.#fileSystem.exists(path) ? path : null;
  }

  #lastReplay(id: string): Pick<SalvageSummary, "replayedAt" | "refused"> {
    const record = this.#replayRecord(id);
    return { replayedAt: record ? Number(record.at) : null, refused: Number(record?.refused ?? 0) };
  }

  #replayRecord(id: string): { readonly [key: string]: JsonValue } | undefined {
    const path = this.#replayedPath(id);
    if (!this.#fileSystem.exists(path)) return undefined;
    return parse(readFile(this.#fileSystem, path).toString(), path);
  }

  #verify(id: string, file: File): void {
    const reader = new LineReader(file);
    let sum = 0;
    let before: string | undefined;
    for (let line = reader.next(); line !== undefined; line = reader.next()) {
      if (before !== undefined) sum = crc32(`${before}\n`, sum);
      before = line;
    }
    if (parse(before, this.#path(id)).crc === sum) return;
    throw corrupt(this.#path(id), "checksum mismatch");
  }
}

function writeAll(
  file: File,
  origin: SalvageOrigin,
  at: number,
  read: (from: LogIndex) => readonly SalvagedEntry[],
): { readonly end: { readonly commands: number; readonly crc: number }; readonly bytes: number } {
  let position = 0;
  let sum = 0;
  const put = (text: string): void => {
    const bytes = Buffer.from(text, "utf8");
    sum = crc32(bytes, sum);
    file.write(bytes, position);
    position += bytes.length;
  };
  const { node, primary, epoch, first, last, compacted } = origin;
  const head = { format: FORMAT, node, primary, epoch, first: first.index, last, at };
  put(`${JSON.stringify({ ...head, compacted: compacted || undefined })}\n`);
  let commands = 0;
  for (let next = first.index; next <= last;) {
    const entries = read(next).filter(({ index }) => index <= last);
    if (entries.length === 0) throw new Error(`entry ${next} cannot be read`);
    commands += entries.filter(({ kind }) => kind === "command").length;
    put(entries.map(toLine).join(""));
    next = toLogIndex((entries.at(-1)?.index ?? last) + 1);
  }
  return { end: { commands, crc: sum }, bytes: position };
}

/** Embeds the payload's JSON verbatim, so that a replayed write is byte-identical. */
function toLine({ index, term, kind, payload, isRejected }: SalvagedEntry): string {
  const outcome = isRejected ? ',"rejected":true' : "";
  const command = payload.length === 0 ? "null" : Buffer.from(payload).toString("utf8");
  return `{"index":${index},"term":${term},"kind":"${kind}"${outcome}${COMMAND_KEY}${command}}\n`;
}

function toEntry(line: string): SalvagedEntry {
  const { index, term, kind, rejected } = JSON.parse(line) as Entry & { rejected?: true };
  const text = line.slice(line.indexOf(COMMAND_KEY) + COMMAND_KEY.length, -1);
  const payload = new Uint8Array(text === "null" ? [] : Buffer.from(text, "utf8"));
  return {
    index: toLogIndex(index),
    term: toTerm(term),
    kind,
    payload,
    ...(rejected && { isRejected: true }),
  };
}

function lastLine(file: File): string | undefined {
  const size = file.sizeBytes();
  const bytes = new Uint8Array(Math.min(size, 256));
  file.read(bytes, size - bytes.length);
  return Buffer.from(bytes).toString("utf8").trimEnd().split("\n").at(-1);
}

function parse(line: string | undefined, path: string): { readonly [key: string]: JsonValue } {
  try {
    return JSON.parse(line ?? "") as { readonly [key: string]: JsonValue };
  } catch {
    throw corrupt(path, "a line is not JSON");
  }
}

function corrupt(path: string, why: string): ReplicationError {
  return new ReplicationError("STORAGE_FAILED", `${path} is corrupt: ${why}`, {
    hint: "inspect the file manually; it has one JSON entry per line",
  });
}
