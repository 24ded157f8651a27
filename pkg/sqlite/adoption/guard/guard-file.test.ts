import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, it, onTestFinished, vi } from "vitest";
import { examinePath, placeGuard, removeKeptJournals } from "./guard-file.js";

const GUARD = { history: "h", dataDir: '/a "quoted"\ndirectory' };

function scratch(): string {
  const directory = fs.mkdtempSync(path.join(tmpdir(), "guard-"));
  onTestFinished(() => fs.rmSync(directory, { recursive: true }));
  return directory;
}

/** A database whose second row is only in its WAL file, as after a crash. */
function crashedDatabase(): string {
  const [source, target] = [scratch(), scratch()];
  const db = new Database(`${source}/app.db`);
  db.exec("CREATE TABLE t AS SELECT 1 AS v; PRAGMA journal_mode = WAL; INSERT INTO t VALUES (2)");
  fs.cpSync(source, target, { recursive: true });
  db.close();
  return `${target}/app.db`;
}

/** What plain SQLite finds, in a copy of the directory. */
function rowsOf(file: string): string {
  const copy = scratch();
  fs.cpSync(path.dirname(file), copy, { recursive: true });
  const db = new Database(path.join(copy, path.basename(file)));
  try {
    return db.prepare("SELECT v FROM t").pluck().all().join();
  } catch (error) {
    return error.code;
  } finally {
    db.close();
  }
}

/** @returns false if `run` ended before that many changes of the file system */
function crashesAfter(changes: number, run: () => void, hasLinks: boolean): boolean {
  let left = changes;
  for (const name of ["linkSync", "copyFileSync", "renameSync", "rmSync", "writeFileSync"]) {
    const original = fs[name];
    vi.spyOn(fs, name).mockImplementation((...args) => {
      if (name === "linkSync" && !hasLinks) throw new Error("EPERM");
      if (--left < 0) throw new Error("crash");
      return original(...args);
    });
  }
  syncBuiltinESMExports();
  try {
    run();
    return false;
  } catch (error) {
    expect(error.message).toBe("crash");
    return true;
  } finally {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  }
}

it.each([true, false])(
  "GF-1 a crash at any step keeps the original whole (hard links: %s)",
  (hasLinks) => {
    let changes = 0;
    for (let hasCrashed = true; hasCrashed; changes += 1) {
      const file = crashedDatabase();
      const original = fs.readFileSync(file);
      hasCrashed = crashesAfter(changes, () => placeGuard(file, GUARD), hasLinks);
      const found = examinePath(file);
      if (found.kind !== "guard") expect(rowsOf(file)).toBe("1,2");
      const guard = found.kind === "guard" ? found.guard : placeGuard(file, GUARD);
      removeKeptJournals(file, guard);
      const kept = path.join(path.dirname(file), guard.original);
      expect(examinePath(file)).toMatchObject({ kind: "guard", guard: GUARD });
      expect([rowsOf(file), rowsOf(kept)]).toEqual(["SQLITE_NOTADB", "1,2"]);
      expect(fs.readFileSync(kept)).toEqual(original);
    }
    expect(changes).toBeGreaterThan(5);
  },
);

it("GF-1 overwrites no earlier original, and fails SQLite's backup too", async () => {
  const file = crashedDatabase();
  fs.writeFileSync(`${file}.original`, "first");
  fs.writeFileSync(`${file}.original.2-journal`, "second");
  expect(placeGuard(file, GUARD).original).toBe("app.db.original.3");
  expect(fs.readFileSync(`${file}.original`, "utf8")).toBe("first");
  const db = new Database(file);
  await expect(db.backup(`${file}.copy`)).rejects.toThrow(/not a database/);
  db.close();
});
