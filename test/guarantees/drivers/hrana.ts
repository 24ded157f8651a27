import type { SqliteDatabase } from "../../../pkg/api/sqlite.ts";
import { roundRobin } from "../../support/sqlite/round-robin.ts";
import type { Driver } from "./driver.ts";
import { sqlite } from "./sqlite.ts";

/** Hrana has no receipts, so a repeated result marks a replay. */
const tokens = new Set<unknown>();

function execute({ hranaUrl }: SqliteDatabase, sql: string, args: string[], requestId?: string) {
  return roundRobin(() => [String(hranaUrl)], requestId ? { "idempotency-key": requestId } : {})
    .execute(sql, args)
    .catch((error) => {
      // The client keeps only the code and the message of an error.
      const outcome = error.code === "COMMIT_UNKNOWN" ? "unknown" : "not_applied";
      throw error.cause?.proto ? { outcome, ...error.cause.proto } : error;
    });
}

/** A libSQL client of a node with `hrana.addr`. Its only option is the request id. */
export const hrana: Driver<SqliteDatabase> = {
  ...sqlite,
  name: "hrana",
  duplicateCode: "SQLITE_CONSTRAINT",
  open: (library, { env }, options) =>
    sqlite.open(library, { env: { NORNICDB_HRANA_ADDR: "127.0.0.1:0", ...env } }, options),
  async put(node, key, value, options) {
    const sql = "REPLACE INTO items VALUES (?, ?) RETURNING hex(randomblob(8))";
    const response = await execute(node, sql, [key, value], options?.requestId);
    const result = response.rows[0]?.[0];
    const replayed = tokens.has(result);
    tokens.add(result);
    // Waiting for the position would hide a stale read, and only the cases of a backup need it.
    const position = (await node.health()).backup && (await node.replicator.read("LEADER"));
    return { receipt: { ...position, result, replayed }, response };
  },
  insert: (node, key, value, options) =>
    execute(node, "INSERT INTO items VALUES (?, ?)", [key, value], options?.requestId),
  remove: (node, key) => execute(node, "DELETE FROM items WHERE key = ?", [key]),
  async read(node) {
    const { rows } = await execute(node, "SELECT key, value FROM items", []);
    return Object.fromEntries(rows.map(({ key, value }) => [key, value]));
  },
};
