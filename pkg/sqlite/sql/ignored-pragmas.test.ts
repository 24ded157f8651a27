import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { classify, classifyWrite } from "./classify.ts";
import { isConnectionPragma } from "./fixed-pragmas.ts";
import { parseMigration } from "./migration-script.ts";

const NAMES = (new Database().pragma("pragma_list") as { name: string }[])
  .map(({ name }) => name)
  .filter((name) => !isConnectionPragma(name));

function refused(suffix: string): string[] {
  return NAMES.filter((name) => {
    try {
      return !classify(`PRAGMA ${name}${suffix}`);
    } catch (error) {
      expect(String(error)).toContain(name);
      return true;
    }
  });
}

/** They tune speed or storage, and the reference lists each. */
const HINTS = `analysis_limit auto_vacuum cache_size cache_spill checkpoint_fullfsync fullfsync
  empty_result_callbacks  journal_mode journal_size_limit locking_mode mmap_size page_size read_uncommitted soft_heap_limit
  synchronous temp_store threads wal_autocheckpoint`.split(/\s+/);

it("accepts a pragma that changes a setting in SQLite only if it takes effect or is a hint", () => {
  const ignored = new Set<string>();
  // SQLite keeps these for the whole process.
  const isGlobal = (name: string) => /_heap_limit$|_directory$/.test(name);
  for (const name of NAMES.filter((one) => !isGlobal(one))) {
    for (const value of ["0", "1", "2", "4095", "exclusive", "off", "'UTF-16le'"]) {
      const real = new Database();
      try {
        const { sql, isReadOnly } = classify(`PRAGMA ${name} = ${value}`);
        const before = JSON.stringify(real.pragma(name));
        real.pragma(`${name} = ${value}`);
        const isReplaced = isReadOnly && !sql.includes(" = ");
        if (isReplaced && JSON.stringify(real.pragma(name)) !== before) ignored.add(name);
      } catch (error) {
        if (!(error instanceof Database.SqliteError)) expect(String(error)).toContain(name);
      } finally {
        real.close();
      }
    }
  }
  expect([...ignored].filter((name) => !HINTS.includes(name))).toEqual([]);
  expect(ignored).toContain("cache_size");
});

it.each([
  "trusted_schema = OFF",
  "main.trusted_schema(0)",
  "automatic_index = OFF",
  "cell_size_check = ON",
  "hard_heap_limit = +1000000",
  "temp.hard_heap_limit = 1000000",
  "temp_store_directory = '/tmp'",
  "encoding = 'UTF-16'",
])("refuses PRAGMA %s, except in a migration, which may have been applied", (pragma) => {
  const sql = `PRAGMA ${pragma}`;
  for (const check of [classify, classifyWrite])
    expect(() => check(sql)).toThrow(/PRAGMA \w+ = .* is not supported.*remove the pragma/);
  expect(parseMigration(sql).steps).toMatchObject([{ sql: expect.stringMatching(/^SELECT /) }]);
});

it("refuses no pragma that only reads, and few that turn something off", () => {
  expect(refused("")).toEqual([]);
  const whenOff = /^(automatic_index|encoding|short_column_names|temp_store_dir.*|trusted_schema)$/;
  expect(refused(" = 0")).toEqual(NAMES.filter((name) => whenOff.test(name)));
  const whenOn = `case_sensitive_like cell_size_check count_changes encoding full_column_names
    hard_heap_limit max_page_count reverse_unordered_selects secure_delete temp_store_directory`;
  expect(refused(" = 2")).toEqual(NAMES.filter((name) => whenOn.split(/\s+/).includes(name)));
  for (const pragma of ["trusted_schema = ON", "encoding = 'UTF-8'", "hard_heap_limit = 0"])
    expect(classify(`PRAGMA ${pragma}`).isReadOnly).toBe(true);
  expect(() => classify("PRAGMA key = 'secret'")).toThrow("PRAGMA key");
  for (const pragma of ["secure_delete = FAST", "main.secure_delete(on)"])
    expect(() => classify(`PRAGMA ${pragma}`)).toThrow(/secure_delete.*remains in the log/);
});

it.each([
  "auto_vacuum = INCREMENTAL",
  "analysis_limit = 400",
  "cell_size_check = OFF",
  "cell_size_check",
  "soft_heap_limit = 0",
  "max_page_count = 2147483646",
  "writable_schema = RESET",
  "temp.cache_size = -2000",
  "optimize(0x10000)",
  "journal = WAL",
])("PRAGMA %s has SQLite's columns, and waits for level 11 only in a migration", (pragma) => {
  const columns = (sql: string) => {
    const statement = new Database().prepare(sql);
    return statement.reader ? statement.all().map(Object.keys) : [];
  };
  const sql = `PRAGMA ${pragma}`;
  expect(classifyWrite(sql).sql).toMatch(/^SELECT /);
  expect(columns(classifyWrite(sql).sql)).toEqual(columns(sql));
  expect(parseMigration(sql, 11).steps).toHaveLength(1);
  expect(() => parseMigration(sql, 10)).toThrow("format level 11");
});
