import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { openSqlite } from "../open-sqlite.ts";
import { readArguments } from "./config-sources.ts";

function scratch() {
  const directory = mkdtempSync(path.join(tmpdir(), "data-dir-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return (name: string) => path.join(directory, name);
}

it("refuses the argument of a plain driver, and creates nothing", async () => {
  const at = scratch();
  for (const source of [":memory:", { dataDir: at(":memory:") }, "file:a?mode=memory"])
    await expect(openSqlite(source)).rejects.toThrow(/on disk.*mkdtempSync/);
  for (const source of [at("app.db"), at("app.SQLite3"), "file:app"])
    await expect(openSqlite(source)).rejects.toThrow(/looks like a file.*from: FILE/);
  expect(readdirSync(at("."))).toEqual([]);
});

it("accepts such a name for a directory that exists, or that is passed as one", () => {
  const at = scratch();
  expect(readArguments({ dataDir: at("new.db") }, {}, {}).dataDir).toBe(at("new.db"));
  for (const dataDir of [at(":memory:"), at("app.db")]) {
    mkdirSync(dataDir);
    expect(readArguments(dataDir, {}, {}).dataDir).toBe(dataDir);
  }
});
