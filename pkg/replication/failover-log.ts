import { isSafeCount, type Term, toTerm } from "../base/index.ts";
import { messageOf } from "../base/message-of.ts";
import { readFile, replaceFile } from "../runtime/files.ts";
import type { Clock, FileSystem, Logger } from "../runtime/index.ts";

const NAME = "failovers.jsonl";
/** Maximum number of events kept. The oldest are dropped first. */
const FAILOVER_EVENTS_MAX = 1_000;
/** The file is rewritten when it reaches this many lines. */
const LINES_MAX = 2 * FAILOVER_EVENTS_MAX;
const CAUSE_CHARACTERS_MAX = 500;

/**
 * Describes how the previous process ended, keyed by the last start, stop or failure event that it
 * recorded. The text is recorded as the cause of this startup.
 */
const STARTED_AFTER: Readonly<Record<string, string>> = {
  started: "the previous process was killed or crashed, or its machine went down",
  stopping: "the previous process was stopped",
  node_failed: "the previous process exited because of a failure",
};

/** A role change in an HA pair or a cluster, as observed by this node. */
export interface FailoverEvent {
  /** Wall clock time in milliseconds. */
  readonly at: number;
  readonly event: string;
  readonly epoch: Term;
  readonly cause: string;
  /**
   * Number of unreplicated log entries that a former primary removed from its log and saved to a
   * recovery file (the salvage file).
   */
  readonly entries?: number | undefined;
  /** Name of the salvage file that holds a former primary's unreplicated entries. */
  readonly salvage?: string | undefined;
}

export interface FailoverLogDeps {
  readonly fileSystem: FileSystem;
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * HB-60: the persistent history of role changes. Writes are asynchronous and best effort: a failed
 * write is retried with the next event.
 */
export class FailoverLog {
  readonly #deps: FailoverLogDeps;
  #events: readonly FailoverEvent[] = [];
  #unwritten: readonly FailoverEvent[] = [];
  #lines = 0;
  #sizeBytes = 0;
  /**
   * True if the history file may be incomplete or corrupt, so that the next write replaces the
   * file.
   */
  #needsRewrite = true;
  #writing: Promise<void> | undefined;

  private constructor(deps: FailoverLogDeps) {
    this.#deps = deps;
  }

  /**
   * Loads the recorded role changes, skipping lines that cannot be parsed, such as a torn last
   * line.
   */
  static open(deps: FailoverLogDeps): FailoverLog {
    const log = new FailoverLog(deps);
    if (deps.fileSystem.exists(log.#path)) log.#read();
    return log;
  }

  /** Returns the recorded role changes, oldest first. */
  list(): readonly FailoverEvent[] {
    return this.#events;
  }

  record(event: Omit<FailoverEvent, "at">): void {
    const cause = event.cause.slice(0, CAUSE_CHARACTERS_MAX);
    const stamped = { at: this.#deps.clock.wallMs(), ...event, cause };
    this.#events = [...this.#events, stamped].slice(-FAILOVER_EVENTS_MAX);
    this.#unwritten = [...this.#unwritten, stamped].slice(-FAILOVER_EVENTS_MAX);
    this.#flush();
  }

  /** Records how the previous process ended, since a killed process cannot record that itself. */
  recordStart(epoch: Term): void {
    const last = this.#events.findLast(({ event }) => event in STARTED_AFTER)?.event;
    const cause = last === undefined ? "this node started" : STARTED_AFTER[last];
    this.record({ event: "started", epoch, cause: cause as string });
  }

  /** Waits until all recorded events are durable or their write has failed. */
  async close(): Promise<void> {
    while (this.#writing !== undefined) await this.#writing;
  }

  #flush(): void {
    if (this.#writing !== undefined || this.#unwritten.length === 0) return;
    this.#writing = this.#write().finally(() => {
      this.#writing = undefined;
      this.#flush();
    });
  }

  #read(): void {
    const bytes = readFile(this.#deps.fileSystem, this.#path);
    const lines = bytes.toString().split("\n");
    const isComplete = lines.pop() === "";
    const events = lines.flatMap((line) => toEvent(line) ?? []);
    this.#events = events.slice(-FAILOVER_EVENTS_MAX);
    this.#lines = lines.length;
    this.#sizeBytes = bytes.length;
    this.#needsRewrite = !isComplete || events.length !== lines.length;
  }

  async #write(): Promise<void> {
    while (this.#unwritten.length > 0) {
      const events = this.#unwritten;
      this.#unwritten = [];
      const isRewrite = this.#needsRewrite || this.#lines + events.length > LINES_MAX;
      this.#needsRewrite = true;
      try {
        await (isRewrite ? this.#replace() : this.#append(events));
        this.#needsRewrite = false;
      } catch (error) {
        const reason = messageOf(error);
        const text =
          "[failover] Could not save an event to the history; retrying with the next event";
        this.#deps.logger.log("warn", "history_unwritten", text, { reason });
      }
    }
  }

  async #append(events: readonly FailoverEvent[]): Promise<void> {
    const bytes = toBytes(events);
    const file = this.#deps.fileSystem.open(this.#path, "write");
    try {
      file.write(bytes, this.#sizeBytes);
      await file.sync();
    } finally {
      file.close();
    }
    this.#sizeBytes += bytes.length;
    this.#lines += events.length;
  }

  async #replace(): Promise<void> {
    const { fileSystem, directory } = this.#deps;
    await fileSystem.makeDirectory(directory);
    const events = this.#events;
    const bytes = toBytes(events);
    this.#unwritten = [];
    await replaceFile(fileSystem, this.#path, bytes);
    this.#sizeBytes = bytes.length;
    this.#lines = events.length;
  }

  get #path(): string {
    return `${this.#deps.directory}/${NAME}`;
  }
}

function toBytes(events: readonly FailoverEvent[]): Uint8Array {
  return Buffer.from(events.map((event) => `${JSON.stringify(event)}\n`).join(""));
}

function toEvent(line: string): FailoverEvent | undefined {
  try {
    const { at, event, epoch, cause, entries, salvage } = Object(JSON.parse(line));
    if (!isSafeCount(at) || !isSafeCount(epoch)) return undefined;
    if (typeof event !== "string" || typeof cause !== "string") return undefined;
    return {
      at,
      event,
      epoch: toTerm(epoch),
      cause,
      ...(isSafeCount(entries) ? { entries } : {}),
      ...(typeof salvage === "string" ? { salvage } : {}),
    };
  } catch {
    return undefined;
  }
}
