import Database from "better-sqlite3";
import { expect, it } from "vitest";
import { classify, classifyWrite } from "./classify.js";
import { isConnectionPragma } from "./fixed-pragmas.js";
import { parseMigration } from "./migration-script.js";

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

it("refuses only those of SQLite's pragmas that would change a result", () => {
  expect(refused("")).toEqual([]);
  expect(refused(" = 0")).toEqual(["short_column_names"].filter((one) => NAMES.includes(one)));
  const whenOn =
    /^(case_sensitive_like|count_changes|full_column_names|max_page_count|reverse_unordered_selects|secure_delete)$/;
  expect(refused(" = 2")).toEqual(NAMES.filter((name) => whenOn.test(name)));
  expect(() => classify("PRAGMA key = 'secret'")).toThrow("PRAGMA key");
  for (const pragma of ["secure_delete = FAST", "main.secure_delete(on)"])
    expect(() => classify(`PRAGMA ${pragma}`)).toThrow(/secure_delete.*remains in the log/);
});

it.each([
  "auto_vacuum = INCREMENTAL",
  "analysis_limit = 400",
  "trusted_schema = OFF",
  "automatic_index = OFF",
  "cell_size_check = ON",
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
