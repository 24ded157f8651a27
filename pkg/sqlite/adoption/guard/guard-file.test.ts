import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import path from "node:path";
import Database from "better-sqlite3";
import { expect, it, onTestFinished, vi } from "vitest";
import {
  encloseGuard,
  examinePath,
  placeGuard,
  removeKeptJournals,
  replaceGuardBy,
} from "./guard-file.ts";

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

it("GF-4 a crash at any step of the conversion leaves a guard, which the next start completes", () => {
  const forms = new Set<string>();
  for (let changes = 0, hasCrashed = true; hasCrashed; changes += 1) {
    const file = `${scratch()}/app.db`;
    const guard = placeGuard(file, { ...GUARD, attributes: { mode: 0o640, isWal: true } });
    hasCrashed = crashesAfter(changes, () => encloseGuard(file), true);
    expect(examinePath(file)).toMatchObject({ kind: "guard", guard });
    forms.add(examinePath(file).form);
    encloseGuard(file);
    expect(examinePath(file)).toEqual({ kind: "guard", guard, form: "directory", strays: [] });
    expect(fs.readdirSync(path.dirname(file))).toEqual(["app.db"]);
    expect(fs.statSync(file).mode & 0o777).toBe(0o750);
    expect(() => fs.copyFileSync(file, `${file}.copy`)).toThrow();
    expect(() => new Database(file)).toThrow(/unable to open/);
  }
  expect([...forms]).toEqual(["file", "staged", "directory"]);
});

it("GF-4 a crash at any step of leaving leaves the guard or the plain file", () => {
  const kinds = new Set<string>();
  for (let changes = 0, hasCrashed = true; hasCrashed; changes += 1) {
    const file = `${scratch()}/app.db`;
    placeGuard(file, GUARD);
    encloseGuard(file);
    fs.writeFileSync(`${file}.plain`, "plain");
    hasCrashed = crashesAfter(changes, () => replaceGuardBy(file, `${file}.plain`), true);
    kinds.add(examinePath(file).kind);
    if (examinePath(file).kind === "guard") replaceGuardBy(file, `${file}.plain`);
    expect(fs.readFileSync(file, "utf8")).toBe("plain");
  }
  expect([...kinds]).toEqual(["guard", "file"]);
});

it("GF-4 renews a guard directory, also after an application has changed its mode", () => {
  const file = `${scratch()}/app.db`;
  fs.mkdirSync(file);
  placeGuard(file, GUARD);
  encloseGuard(file);
  fs.chmodSync(file, 0o600);
  placeGuard(file, { ...GUARD, history: "next" });
  expect(examinePath(file)).toMatchObject({ form: "directory", guard: { history: "next" } });
  expect(fs.statSync(file).mode & 0o777).toBe(0o700);
});
