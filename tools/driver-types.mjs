// Declares the SQLite drivers, whose types are those of the packages that they replace.
import { writeFileSync } from "node:fs";
import path from "node:path";

const BETTER_SQLITE3 = '"../storage/sqlite/better-sqlite3.cjs"';
const OPTIONAL = "// @ts-ignore: without the package sqlite3, the driver has the type any.";
const SQLITE3_NAMES =
  "Database, Statement, cached, verbose, OPEN_READONLY, OPEN_READWRITE, OPEN_CREATE";

const DECLARATIONS = {
  "better-sqlite3.d.ts": `import Database from ${BETTER_SQLITE3};
export default Database;
export type { Database, Options, RunResult, Statement, Transaction } from ${BETTER_SQLITE3};
export declare const SqliteError: typeof Database.SqliteError;`,
  "better-sqlite3.d.cts": `import Database = require(${BETTER_SQLITE3});
export = Database;`,
  "sqlite3.d.ts": `${OPTIONAL}
export { default, ${SQLITE3_NAMES}, type RunResult } from "sqlite3";`,
  "sqlite3.d.cts": `${OPTIONAL}
import sqlite3 = require("sqlite3");
export = sqlite3;`,
  "register.d.ts": "export {};",
  "register.d.cts": "export {};",
};

/** @param {string} folder - that of the entry points' declarations */
export function writeDriverTypes(folder) {
  for (const [name, text] of Object.entries(DECLARATIONS))
    writeFileSync(path.join(folder, name), `${text}\n`);
}
