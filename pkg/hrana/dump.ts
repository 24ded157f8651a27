/** Writes the database as a script in the format of the `sqlite3` shell's `.dump`. */

import { isUtf8 } from "node:buffer";
import { ReplicationError } from "../replication/errors.ts";
import { invalid } from "../sqlite/errors.ts";
import { quoteName } from "../sqlite/sql/tokens.ts";
import type { SqlValue } from "../sqlite/values.ts";

type Query = (sql: string, ...params: SqlValue[]) => Promise<SqlValue[][]>;

const PAGE_BYTES = 512 * 1024;
const SCHEMA = `SELECT type, name, sql, quote(name), quote(sql), rootpage FROM sqlite_schema
  WHERE sql IS NOT NULL AND name NOT GLOB 'sqlite_stat*'
  ORDER BY type != 'table', name = 'sqlite_sequence', rowid`;
/** The index of a primary key. Only in a table with rowids does it have the column -1. */
const PRIMARY_INDEX = `SELECT x.name, x.coll, x.key, x.cid FROM pragma_index_list(?) l, pragma_index_xinfo(l.name) x
  WHERE l.origin = 'pk' ORDER BY x.seqno`;
/** `sqlite_sequence` outlives the last table with AUTOINCREMENT, and only such a table creates it. */
const RESET_SEQUENCES = `CREATE TABLE _dump_sequence(id INTEGER PRIMARY KEY AUTOINCREMENT);
DROP TABLE _dump_sequence;
DELETE FROM sqlite_sequence;
`;

/** @param query - runs on one connection, on which this function opens a read transaction */
export async function* dump(query: Query): AsyncGenerator<string> {
  await query("BEGIN TRANSACTION READONLY");
  const schema = await query(SCHEMA);
  yield "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n";
  for (const [type, name, sql, quotedName, quotedSql, rootPage] of schema) {
    if (type === "table" && rootPage === 0n) {
      // CREATE VIRTUAL TABLE would also create the shadow tables, which follow with their rows.
      yield `PRAGMA writable_schema=ON;\nINSERT INTO sqlite_schema VALUES('table',${quotedName},${quotedName},0,${quotedSql});\nPRAGMA writable_schema=OFF;\n`;
      continue;
    }
    if (name !== "sqlite_sequence") yield `${sql}${String(sql).includes("--") ? "\n" : ""};\n`;
    else yield RESET_SEQUENCES;
    if (type === "table") yield* insertsOf(query, String(name));
  }
  for (const pragma of ["user_version", "application_id"]) {
    const value = (await query(`PRAGMA ${pragma}`))[0]?.[0];
    if (value !== 0n) yield `PRAGMA ${pragma}=${value};\n`;
  }
  yield "COMMIT;\n";
}

/** The columns to insert, and a unique key by which to read the rows in pages. */
async function layoutOf(
  query: Query,
  table: string,
): Promise<{ readonly columns: readonly string[]; readonly keys: readonly string[] }> {
  const all = await query("SELECT name, hidden, pk FROM pragma_table_xinfo(?)", table);
  const index = await query(PRIMARY_INDEX, table);
  const columns = all
    .filter(([, hidden]) => hidden === 0n)
    .map(([name]) => quoteName(String(name)));
  if (index.length > 0 && index.every(([, , , id]) => id !== -1n)) {
    const keys = index
      .filter(([, , isKey]) => isKey === 1n)
      .map(([name, collation]) => `${quoteName(String(name))} COLLATE ${collation}`);
    return { columns, keys };
  }
  const alias = index.length === 0 ? all.find(([, , isKey]) => isKey !== 0n) : undefined;
  if (alias !== undefined) return { columns, keys: [quoteName(String(alias[0]))] };
  const rowid = ["rowid", "_rowid_", "oid"].find((one) =>
    all.every(([name]) => String(name).toLowerCase() !== one),
  );
  if (rowid === undefined) throw invalid(`${table} cannot be dumped: rename its column oid`);
  // A full-text index may refer to the rowids.
  return { columns: [rowid, ...columns], keys: [rowid] };
}

/** A text is read as bytes, because `quote` would end it at a NUL, and it need not be UTF-8. */
function selectLiteral(column: string): string {
  return `iif(typeof(${column}) = 'text', CAST(${column} AS BLOB), quote(${column}))`;
}

function exactLiteral(selected: SqlValue): string {
  return typeof selected === "string"
    ? selected
    : `CAST(X'${Buffer.from(selected as Buffer).toString("hex")}' AS TEXT)`;
}

/** @param encoding - that of the database. The dump is always in UTF-8. */
function toLiteral(selected: SqlValue, encoding: string): string {
  if (typeof selected === "string") return selected;
  const stored = Buffer.from(selected as Buffer);
  if (encoding === "UTF-16be") stored.swap16();
  const bytes = encoding === "UTF-8" ? stored : Buffer.from(stored.toString("utf16le"));
  // The shell drops a carriage return at the end of a line.
  const isPlain = isUtf8(bytes) && !bytes.includes(0) && !bytes.includes("\r");
  return isPlain ? `'${bytes.toString().replaceAll("'", "''")}'` : exactLiteral(bytes);
}

async function* insertsOf(query: Query, table: string): AsyncGenerator<string> {
  const { columns, keys } = await layoutOf(query, table);
  const literals = [...columns, ...keys].map(selectLiteral);
  const insert = `INSERT INTO ${quoteName(table)}(${columns}) VALUES(`;
  const encoding = String((await query("PRAGMA encoding"))[0]?.[0]);
  let after = "";
  for (let limit = 16; ;) {
    const sql = `SELECT ${literals} FROM ${quoteName(table)} ${after} ORDER BY ${keys} LIMIT ${limit}`;
    const rows = await query(sql).catch((error: unknown) => {
      if (limit === 1 || !(error instanceof ReplicationError) || error.code !== "TOO_LARGE")
        throw error;
    });
    if (rows === undefined) {
      limit = 1;
      continue;
    }
    const values = rows.map((row) =>
      row.slice(0, columns.length).map((one) => toLiteral(one, encoding)),
    );
    const page = values.map((row) => `${insert}${row});\n`).join("");
    yield page;
    if (rows.length < limit) return;
    // The unary plus removes the affinity of a CAST, which would change the comparison.
    const last = rows
      .at(-1)
      ?.slice(columns.length)
      .map((key) => `+${exactLiteral(key)}`);
    after = `WHERE (${keys}) > (${last})`;
    limit = Math.min(4 * limit, Math.ceil((limit * PAGE_BYTES) / page.length));
  }
}
