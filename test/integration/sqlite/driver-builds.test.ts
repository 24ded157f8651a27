/** The four drivers under the preload have the node's SQLite. The reference is each on a plain file. */

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import Database from "better-sqlite3";
import { describe, expect, it } from "vitest";
import { REGISTER, ROOT } from "../../harness/nornicd.ts";
import { NODE_SQLITE3, requires } from "../../harness/prerequisites.ts";
import { BLOB_SCHEMA, BLOB_STATEMENTS } from "../../support/sqlite/blob-patterns.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";
import { HARMFUL_TEMPORARIES, HARMLESS_TEMPORARIES } from "../../support/sqlite/temporaries.ts";

const PROGRAM = path.join(ROOT, "test/harness/workloads/driver-statements.cjs");
const DRIVERS = [
  ["better-sqlite3", "better-sqlite3", {}],
  ["libsql", "libsql", {}],
  ["sqlite3", NODE_SQLITE3, requires("node-sqlite3")],
  ["node:sqlite", "node:sqlite", {}],
] as const;

/** These change no result of a statement that the node accepts. */
const INVISIBLE =
  /^(COMPILER|ATOMIC_|MUTEX_|THREADSAFE|TEMP_STORE|DIRECT_OVERFLOW|EXTRA_|USE_URI|MAX_(SCHEMA|PAGE_COUNT)|OMIT_(DEPRECATED|PROGRESS|SHARED|TCL)|DEFAULT_(CACHE_SIZE|MEMSTATUS|WAL_SYNC)|ENABLE_(COLUMN_METADATA|PREUPDATE|RBU))/;

const ADOPTED = `CREATE TABLE old (v BLOB); INSERT INTO old VALUES (x'6b'); CREATE TABLE feed (v);
  CREATE VIEW ks AS SELECT count(*) AS n FROM old WHERE v LIKE 'k';
  CREATE VIEW outer_ks AS SELECT * FROM ks;
  CREATE TRIGGER purge AFTER INSERT ON feed BEGIN DELETE FROM old WHERE v NOT GLOB 'k'; END`;

for (const [name, driver, options] of DRIVERS) {
  describe(name, options, () => {
    /** @returns the outcomes on a plain file and on the replicated one */
    function runBoth(groups: string[][], schema = "") {
      const cwd = scratchDirectory();
      const env = {
        ...process.env,
        NORNICDB_SQLITE_FILE: "app.db",
        NODE_PATH: `${ROOT}/node_modules`,
      };
      const run = async (file: string, ...flags: string[]) => {
        new Database(path.join(cwd, file)).exec(schema).close();
        const args = [...flags, PROGRAM, driver, file, JSON.stringify(groups)];
        return JSON.parse((await promisify(execFile)(process.execPath, args, { cwd, env })).stdout);
      };
      return Promise.all([run("real.db"), run("app.db", "--require", REGISTER)]);
    }

    it("differs from the node's SQLite only in the options that the reference lists", async () => {
      const [real, own] = (await runBoth([["PRAGMA compile_options"]])).map(([[[, rows]]]) =>
        rows.map(({ compile_options }) => compile_options),
      );
      const page = readFileSync(path.join(ROOT, "docs/reference/sqlite-drivers.md"), "utf8");
      const unlisted = [...real, ...own]
        .filter((option) => real.includes(option) !== own.includes(option))
        .map((option) => option.replace(/=.*/, ""))
        .filter((option) => !INVISIBLE.test(option))
        .filter((option) => !page.includes(`\`${option.replace("ENABLE_", "")}\``));
      expect(own).toContain("LIKE_DOESNT_MATCH_BLOBS");
      expect(unlisted).toEqual([]);
    });

    it("matches blobs as the original does, or refuses a stored definition that would not", async () => {
      const all = [...BLOB_SCHEMA, ...BLOB_STATEMENTS];
      const inScript = [...BLOB_SCHEMA, "DELETE FROM b WHERE v NOT LIKE '%keep%'"].join(";");
      const stored = ["SELECT * FROM outer_ks", "INSERT INTO feed VALUES (1)", "!DELETE FROM feed"];
      const repair = `!BEGIN; DROP VIEW ks; DROP TRIGGER purge;
        CREATE VIEW ks AS SELECT count(*) AS n FROM old WHERE v LIKE 'k'; COMMIT`;
      const [[, ...real], [refused, ...own]] = await runBoth(
        [
          stored,
          [repair, ...stored],
          ["BEGIN", ...all, "ROLLBACK", "BEGIN", `!${inScript}`, "SELECT id FROM b", "ROLLBACK"],
          all,
        ],
        ADOPTED,
      );
      expect(own).toEqual(real);
      // Only with better-sqlite3 do the blobs violate the table's constraint.
      if (name !== "better-sqlite3")
        expect(real.flat().filter(([, rows]) => !Array.isArray(rows))).toEqual([]);
      const refusal = (object: string) => expect.stringContaining(`column, as in the ${object},`);
      expect(refused.map(([, outcome]) => outcome)).toEqual(
        name === "better-sqlite3"
          ? [[{ n: 0 }], [], []]
          : ["view ks", "trigger purge", "trigger purge"].map(refusal),
      );
    });

    it("gives the original's result for temporary objects and pragmas, or an error", async () => {
      const harmful = [...HARMFUL_TEMPORARIES, ["PRAGMA trusted_schema = OFF"]];
      const [real, own] = await runBoth([
        HARMLESS_TEMPORARIES,
        ...harmful.map((statements) => [...statements, "ROLLBACK"]),
        ["SELECT * FROM kept"],
      ]);
      expect(own[0]).toEqual(real[0]);
      for (let at = 1; at <= harmful.length; at += 1) {
        expect(own[at].slice(0, -2)).toEqual(real[at].slice(0, -2));
        const [sql, outcome] = own[at].at(-2);
        expect(real[at].at(-2)[1], sql).toBeInstanceOf(Array);
        expect(outcome, sql).toMatch(/(TEMP|PRAGMA).* is not supported/);
      }
      expect(own.at(-1)[0][1]).toEqual([{ v: 7, a: 8 }]);
    });
  });
}
