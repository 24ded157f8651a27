import { createWriteStream } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { PassThrough } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { EXIT } from "../../../exit-codes.ts";
import type { Client } from "../../client.ts";
import { usageError } from "../../failure.ts";
import { type CommandResult, table } from "../../output.ts";

const GRAPH_FLAGS = [
  "query",
  "sql",
  "table",
  "nodes",
  "relationships",
  "only",
  "delimiter",
  "spreadsheet",
  "consistency",
];

/** Downloads the dump of a SQLite node. The file appears only when it is complete. */
export async function exportSqlite(
  client: Client,
  file: string,
  flags: { readonly format?: string | undefined },
  writeStandardOutput: (bytes: Uint8Array) => Promise<void>,
): Promise<CommandResult> {
  const flag = GRAPH_FLAGS.find((name) => Reflect.get(flags, name) !== undefined);
  const isSql = flags.format ? flags.format === "sql" : /^-$|\.sql(\.gz)?$/.test(file);
  if (flag !== undefined || !isSql) {
    throw usageError(
      `a SQLite node exports only its whole database as SQL${flag ? `, without --${flag}` : ""}`,
      'nornicctl export dump.sql; for CSV: nornicctl sql --format csv "SELECT …"',
    );
  }
  const body = await client.bytes("/dump");
  if (file === "-") for await (const part of body) await writeStandardOutput(part);
  else {
    const partial = `${file}.${process.pid}.partial`;
    try {
      await pipeline(
        body,
        file.endsWith(".gz") ? createGzip() : new PassThrough(),
        createWriteStream(partial, { flush: true, mode: 0o600 }),
      );
      await rename(partial, file);
    } finally {
      await rm(partial, { force: true });
    }
  }
  return { exit: EXIT.ok, json: { file }, text: table([["file", file]]), toStderr: file === "-" };
}
