import pg from "pg";
import type { ReadLevel, SqlClient, SqlResult } from "./database.ts";
import { DatabaseError } from "./errors.ts";
import { sqlString } from "./quoting.ts";

/** The parts of `pg`'s connection that its types do not declare. */
interface CopyConnection {
  sendCopyFromChunk(chunk: Buffer): void;
  endCopyFrom(): void;
}

const COPY_CHUNK_BYTES = 1024 * 1024;
/** Serialization failures, lock timeouts, lack of resources, and a node that is not ready. */
const TRANSIENT_STATES = /^(40|53[^1]|55P03|57P0|25006|25P03)/;

/** @throws DatabaseError */
export async function connectSql(config: pg.ClientConfig): Promise<SqlClient> {
  const client = new pg.Client({
    database: "nornic",
    application_name: "nornic transfer",
    // Makes a follower forward writes to the leader.
    options: "-c default_transaction_read_only=off",
    ...config,
  });
  // A connection error also fails the running or the next statement.
  client.on("error", () => {});
  await client.connect().catch(rethrow);
  return {
    query: (text, copyData) => run(client, text, copyData).catch(rethrow),
    close: () => client.end().catch(() => {}),
  };
}

export async function setReadLevel(client: SqlClient, level: ReadLevel): Promise<void> {
  await client.query(`SET nornic.read_consistency = ${sqlString(level)}`);
}

function run(client: pg.Client, text: string, copyData = ""): Promise<SqlResult> {
  const types = { getTypeParser: () => (value: string) => value };
  const config = { text, rowMode: "array", types } as pg.QueryConfig;
  return new Promise((resolve, reject) => {
    const query = new pg.Query(config, (error, results) => {
      if (error) return reject(error);
      const { fields, rows, rowCount } = [results].flat().at(-1) as pg.QueryArrayResult;
      const columns = fields.map(({ name }) => name);
      resolve({
        columns,
        types: fields.map((one) => one.dataTypeID),
        rows,
        rowCount: rowCount ?? 0,
      });
    });
    const handleCopyInResponse = (connection: CopyConnection) => {
      const bytes = Buffer.from(copyData);
      for (let at = 0; at < bytes.length; at += COPY_CHUNK_BYTES)
        connection.sendCopyFromChunk(bytes.subarray(at, at + COPY_CHUNK_BYTES));
      connection.endCopyFrom();
    };
    client.query(Object.assign(query, { handleCopyInResponse }));
  });
}

function rethrow(error: Error): never {
  if (!(error instanceof pg.DatabaseError))
    throw new DatabaseError(
      "unknown",
      "UNREACHABLE",
      `the SQL connection failed: ${error.message}`,
    );
  const { code = "XX000", message, detail, hint, where } = error;
  const isUnknown = code.startsWith("08") || code === "40003";
  const kind = isUnknown ? "unknown" : TRANSIENT_STATES.test(code) ? "transient" : "refused";
  const more = detail === undefined || detail === "No rows were written." ? "" : `: ${detail}`;
  throw new DatabaseError(kind, code, message + more, hint, where);
}

/** Reads a query through a cursor. The caller must have begun a transaction. */
export async function* fetchBatches(client: SqlClient, query: string): AsyncGenerator<SqlResult> {
  await client.query(`DECLARE exported NO SCROLL CURSOR FOR ${query}`);
  // The batch size follows the size of the rows, which may be a few bytes or several megabytes.
  for (let count = 8; ;) {
    const batch = await client.query(`FETCH ${count} FROM exported`);
    yield batch;
    // A node's own connection also ends a batch at a size, so a short one need not be the last.
    if (batch.rows.length === 0) break;
    let chars = 1;
    for (const row of batch.rows) for (const value of row) chars += 1 + (value?.length ?? 0);
    count = Math.max(
      1,
      Math.min(4 * count, 10_000, Math.floor((batch.rows.length * 2 ** 20) / chars)),
    );
  }
  await client.query("CLOSE exported");
}
