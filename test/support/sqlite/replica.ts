import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import type { ApplyResult, Entry } from "../../../pkg/replication/ports/index.ts";
import { silentLogger } from "../../../pkg/runtime/logger.ts";
import type { SqlStatement } from "../../../pkg/sqlite/api/types.ts";
import { libraryVersion } from "../../../pkg/sqlite/file/connection.ts";
import {
  type CommandBody,
  commandHeader,
  encodeCommand,
  type PackedResult,
  SQLITE_COMMAND,
} from "../../../pkg/sqlite/format/command.ts";
import { stoppedReplica } from "../../../pkg/sqlite/replica/stopped-replica.ts";
import type { Slice } from "../../../pkg/sqlite/scan/checksums.ts";
import { Scanner } from "../../../pkg/sqlite/scan/scanner.ts";
import { parse } from "../../../pkg/sqlite/values.ts";
import type { WriterCallbacks } from "../../../pkg/sqlite/writer/callbacks.ts";
import { Writer } from "../../../pkg/sqlite/writer/writer.ts";
import type { PlainCommand } from "../../contract/entries.ts";

/** Builds commands as a node with that version of SQLite does. */
export function commandsOf(sqliteVersion: string) {
  const header = commandHeader(Buffer.alloc(16, 7), sqliteVersion);
  const command = (body: CommandBody, chunk?: Uint8Array, level?: number): PlainCommand => ({
    type: SQLITE_COMMAND,
    data: encodeCommand(header, body, chunk, level >= 14),
  });
  const sqlCommand = (...batch: readonly (SqlStatement | string)[]): PlainCommand =>
    command([
      "sql",
      batch.map((one) => (typeof one === "string" ? [one, []] : [one.sql, one.params ?? []])),
    ]);
  return { command, sqlCommand };
}

export const { command, sqlCommand } = commandsOf(libraryVersion());

/** A result in the form of `Oracle.run`. */
export function outcomeOf(result: ApplyResult): unknown {
  if (!result.ok) return result.message;
  const [, value] = parse(result.value as string) as [number, PackedResult[]];
  return Array.isArray(value)
    ? value.map(([changes, rowid, , rows = []]) => [changes, rowid, rows])
    : value;
}

/** The writer of one replica, in the test's thread. */
export class Replica {
  file = "";
  modifications = 0;
  readonly warnings: string[] = [];
  writer: Writer;
  callFunction: WriterCallbacks["callFunction"] = () => ({
    code: "STORAGE_FAILED",
    message: "no function is defined",
  });
  readonly #home: string;
  #starts = 0;

  constructor(parent = tmpdir()) {
    this.#home = mkdtempSync(path.join(parent, "sqlite-replica-"));
    this.writer = this.#open();
  }

  apply(entries: readonly Entry[]): ApplyResult[] {
    return this.writer.applyBatch(entries, () => {});
  }

  restart(whileStopped?: () => void): void {
    this.writer.close();
    whileStopped?.();
    this.writer = this.#open();
  }

  /** Continues from the files as a killed process leaves them. */
  crash(): void {
    const directory = path.dirname(this.file);
    this.#starts += 1;
    cpSync(directory, path.join(this.#home, `${this.#starts}`), { recursive: true });
    this.restart(() => rmSync(directory, { recursive: true }));
  }

  async restoreFrom(source: Replica): Promise<void> {
    const { position, chunks, close } = await stoppedReplica(source.file).snapshot();
    await writeFile(`${this.file}.snapshot`, chunks()).finally(close);
    this.writer.restore(`${this.file}.snapshot`, position);
  }

  async checksums(slices?: readonly Slice[]): Promise<string> {
    const scanner = new Scanner();
    scanner.pin(this.file);
    const { sums } = await scanner.checksums(slices).finally(() => scanner.release());
    return sums.filter(Boolean).join();
  }

  destroy(): void {
    this.writer.close();
    rmSync(this.#home, { recursive: true });
  }

  #open(): Writer {
    this.file = path.join(this.#home, `${this.#starts}`, "main.db");
    return new Writer({
      file: this.file,
      newestVersion: 1,
      clock: { wallMs: () => Date.UTC(2026, 5), monotonicMs: () => 0 },
      random: { bytes: (count) => Buffer.alloc(count, 9) },
      callbacks: {
        logger: { ...silentLogger, log: (_level, _event, text) => void this.warnings.push(text) },
        callFunction: (call, execute) => this.callFunction(call, execute),
        withoutReaders: (replace) => replace(),
        onModified: () => {
          this.modifications += 1;
        },
      },
    });
  }
}
