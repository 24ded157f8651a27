import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, it, onTestFinished } from "vitest";
import { openSqliteStorage } from "../index.ts";
import { readState, writeState } from "./schema.ts";

it("a commit during a read of the state is not mistaken for corruption", async () => {
  const folder = mkdtempSync(join(tmpdir(), "state-"));
  const path = join(folder, "graph.db");
  await (await openSqliteStorage({ path, threads: "single" })).close();
  const writer = new Database(path);
  const state = readState(writer)!;
  let commits = 0;
  const commit = writer.transaction(() => {
    commits += 1;
    writeState(writer, { ...state, digest: Buffer.alloc(state.digest.length, commits) });
  });
  // `verbose` runs before each statement of the reader.
  const reader = new Database(path, { readonly: true, verbose: () => commit() });
  onTestFinished(() => {
    reader.close();
    writer.close();
    rmSync(folder, { recursive: true });
  });
  expect(readState(reader)?.digest[0]).toBe(commits);
  expect(commits).toBeGreaterThan(0);
});
