import { EventEmitter } from "node:events";
import { notReplicable } from "../../errors.ts";
import { withConnection } from "../../file/connection.ts";
import { backUp, checkDestination, restoreRefused } from "../copies.ts";
import type { Steps } from "../protocol.ts";
import { type Callback, fail, misuse, optionalCallback, toDriverError } from "./callbacks.ts";
import { CONSTANTS } from "./constants.ts";
import { type Handle, handleOf } from "./handle.ts";
import type { Report } from "./scheduler.ts";

/** The `Backup` of the package `sqlite3`. Steps only count pages, and the last one copies a snapshot. */
export class Backup extends EventEmitter {
  readonly filename: string;
  completed = false;
  failed = false;
  remaining = -1;
  pageCount = -1;
  /** Any other result of a step finishes the backup, unless the list is empty. */
  retryErrors: readonly unknown[] = [CONSTANTS.BUSY, CONSTANTS.LOCKED];
  readonly #handle: Handle;
  /** Its calls, until the database admits it. */
  #early: (() => void)[] | undefined = [];
  #isActive = false;
  #pending = 0;

  constructor(
    database: unknown,
    filename: unknown,
    source: unknown,
    destination: unknown,
    isToFile: unknown,
    given?: unknown,
  ) {
    super();
    const handle = handleOf(database);
    if (typeof filename !== "string") throw new TypeError("Filename expected");
    const callback = optionalCallback(given, 5);
    this.#handle = handle;
    this.filename = filename;
    this.#schedule(callback, async () => {
      this.failed = true;
      if (!isToFile) throw restoreRefused();
      if (source !== "main" || destination !== "main")
        throw notReplicable("a backup of another schema", "only main is replicated");
      checkDestination(handle.connection, filename);
      this.failed = false;
      this.#isActive = true;
      handle.unfinished += 1;
      return [null];
    });
    handle.scheduler.admit({
      isExclusive: false,
      refuse: (error) => fail(handle.database, callback, error),
      start: () => {
        for (const schedule of this.#early ?? []) schedule();
        this.#early = undefined;
      },
    });
  }

  get idle(): boolean {
    return this.#pending === 0;
  }

  step(pages: unknown, given?: unknown): this {
    if (typeof pages !== "number") throw new TypeError("Argument 0 must be an integer");
    this.#schedule(optionalCallback(given, 1), async () => {
      // The usual loop steps while `idle`, and only then tests `completed`.
      if (this.completed && given === undefined) return [];
      if (!this.#isActive) throw misuse("Backup is already finished");
      try {
        await this.#step(pages);
      } catch (error) {
        this.failed = !this.retryErrors.includes(toDriverError(error).errno);
        throw error;
      } finally {
        if ((this.completed || this.failed) && this.retryErrors.length > 0) this.#finish();
      }
      return [null, this.completed];
    });
    return this;
  }

  finish(given?: unknown): this {
    this.#schedule(optionalCallback(given, 0), async () => {
      this.#finish();
      return [];
    });
    return this;
  }

  async #step(pages: number): Promise<void> {
    if (this.pageCount < 0) {
      withConnection(this.filename, () => {});
      this.pageCount = await this.#handle.run(this.#countPages());
      this.remaining = this.pageCount;
    }
    if (pages >= 0 && pages < this.remaining) this.remaining -= pages;
    else {
      this.pageCount = (await backUp(this.#handle.connection, this.filename)).totalPages;
      this.remaining = 0;
      this.completed = true;
    }
  }

  *#countPages(): Steps<number> {
    const { connection } = this.#handle;
    yield* connection.node.file.enter();
    return connection.thenLeave(() =>
      Number(connection.reader.connection.pragma("page_count", { simple: true })),
    );
  }

  #finish(): void {
    if (this.#isActive) this.#handle.unfinished -= 1;
    this.#isActive = false;
    this.failed = !this.completed;
  }

  #schedule(callback: Callback | undefined, work: () => Promise<unknown[]>): void {
    this.#pending += 1;
    const start = async (): Promise<Report> => {
      const results = await work().finally(() => {
        this.#pending -= 1;
      });
      return () => callback?.apply(this, results);
    };
    const schedule = (): void =>
      this.#handle.scheduler.run(start, (error) => fail(this, callback, error));
    if (this.#early === undefined) schedule();
    else this.#early.push(schedule);
  }
}
