import { closeSync, constants, ftruncateSync, openSync } from "node:fs";
import Database from "better-sqlite3";
import { describe, expect, it, onTestFinished } from "vitest";
import { temporaryFileBytes } from "../../../pkg/runtime/node/temporary-files.ts";
import { requires } from "../../harness/prerequisites.ts";

const MIB = 2 ** 20;
const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;

describe("the size of temporary files", requires("linux"), () => {
  it("includes a temporary table of the installed SQLite", () => {
    const connection = new Database(":memory:");
    onTestFinished(() => void connection.close());
    const before = temporaryFileBytes();
    connection.exec(`PRAGMA temp_store = FILE; PRAGMA temp.cache_size = 10;
      CREATE TEMP TABLE t AS SELECT zeroblob(${4 * MIB})`);
    expect(temporaryFileBytes() - before).toBeGreaterThan(3 * MIB);
  });

  it("includes a file that never had a name", () => {
    const before = temporaryFileBytes();
    const descriptor = openSync("/dev/shm", O_TMPFILE | constants.O_RDWR);
    onTestFinished(() => closeSync(descriptor));
    ftruncateSync(descriptor, MIB);
    expect(temporaryFileBytes() - before).toBe(MIB);
  });
});
