import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { onTestFinished } from "vitest";
import type { SqliteHandle, SqliteOptions } from "../../../pkg/api/sqlite.ts";
import { type LogLine, placedThreads, recordingLogger } from "../../harness/embedded-cluster.ts";
import { bundleUrl } from "../../harness/nornicd.ts";

export const BUILT = new URL(".", bundleUrl("sqlite"));

export const sqlite: typeof import("../../../pkg/api/sqlite.ts") = await import(
  new URL("sqlite.js", BUILT).href
);

export function scratchDirectory(): string {
  const directory = mkdtempSync(path.join(tmpdir(), "sqlite-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

// biome-ignore lint/suspicious/noExplicitAny: tests pass any arguments
export type TestDatabase = SqliteHandle<Record<string, (tx: unknown, args: any) => unknown>>;

/** Opens a node that is closed after the test. */
export async function open(options: SqliteOptions, lines: LogLine[] = []): Promise<TestDatabase> {
  const env = { ...placedThreads(), ...options.env };
  const db = await sqlite.openSqlite({ logger: recordingLogger(lines), ...options, env });
  onTestFinished(() => db.close().catch(() => {}));
  await db.ready();
  return db;
}
