import type { JsonObject, JsonValue } from "../../../../pkg/base/index.ts";
import { printableLines } from "../../../../pkg/base/printable.ts";
import { exportData } from "../../../../pkg/database/transfer/export/export-data.ts";
import type {
  Database,
  ExportOptions,
  ExportTarget,
} from "../../../../pkg/database/transfer/index.ts";
import { fromPlain } from "../../../../pkg/storage/values/plain.ts";
import { storedName, toStored } from "../../../../pkg/storage/values/stored.ts";
import { EXIT } from "../../../exit-codes.ts";
import type { ClientOptions } from "../../client.ts";
import { usageError } from "../../failure.ts";
import { requireGraph } from "../../graph-only.ts";
import { hranaClient } from "../../hrana-client.ts";
import type { Io } from "../../io.ts";
import { type CommandResult, table } from "../../output.ts";
import { parseParameter } from "../../shell/cypher/parameters.ts";
import { checkEncoding } from "../../shell/input-encoding.ts";
import { exportSqlite } from "./export-sqlite.ts";
import { showProgress } from "./progress.ts";
import { connectRemote } from "./remote-database.ts";

interface Flags extends ExportOptions, ClientOptions {
  readonly json?: boolean;
  readonly param: readonly string[];
  readonly consistency?: ExportOptions["level"];
  readonly nodes?: string;
  readonly relationships?: string;
}

export async function runExport(
  file: string | undefined,
  flags: Flags,
  io: Io,
): Promise<CommandResult> {
  checkEncoding([flags.query, flags.sql, ...flags.param]);
  const target = targetOf(file, flags);
  const deps = await connectRemote(flags, io);
  const writeStandardOutput =
    io.outBytes ??
    (async (bytes: Uint8Array) => io.out(printableLines(Buffer.from(bytes).toString())));
  const hrana = hranaClient(deps.client, deps.discovery, flags, io);
  if (hrana !== undefined) return exportSqlite(hrana, file ?? "", flags, writeStandardOutput);
  requireGraph(deps.client.endpoint, deps.discovery, "NO_GRAPH");
  const result = await exportData({ ...deps, writeStandardOutput }, target, {
    ...flags,
    level: flags.consistency,
    parameters: await parametersOf(flags.param, deps.database),
    onProgress: showProgress(io, flags.json === true),
  });
  const { nodes, relationships, rows, position, warnings } = result;
  const counts = Object.entries(
    rows > 0 && nodes === 0 ? { rows } : { nodes, relationships, ...(rows > 0 && { rows }) },
  );
  const text = table([
    ["file", typeof target === "string" ? target : `${target.nodes}, ${target.relationships}`],
    ...(position === undefined ? [] : [["position", String(position.index)]]),
    ...counts.map(([name, count]) => [name, count.toLocaleString("en-US")]),
    ...warnings.map((warning) => ["note", warning]),
  ]);
  return { exit: EXIT.ok, json: result, text, toStderr: file === "-" };
}

function targetOf(file: string | undefined, { nodes, relationships }: Flags): ExportTarget {
  if (file !== undefined && nodes === undefined && relationships === undefined) return file;
  if (
    file === undefined &&
    nodes !== undefined &&
    relationships !== undefined &&
    nodes !== relationships
  )
    return { nodes, relationships };
  const message = "name one file, or two with --nodes and --relationships";
  throw usageError(message, "nornicctl export graph.jsonl");
}

/** @returns the parameters in the stored form; undefined if there are none */
async function parametersOf(
  given: readonly string[],
  database: Database,
): Promise<JsonObject | undefined> {
  const parameters: Record<string, JsonValue> = {};
  for (const parameter of given.map(parseParameter)) {
    const name = storedName(parameter.name);
    if ("value" in parameter) parameters[name] = toStored(fromPlain(parameter.value, name));
    else
      for await (const { rows } of database.read(
        { text: `RETURN ${parameter.expression}`, parameters },
        {},
      ))
        for (const [value = null] of rows) parameters[name] = value;
  }
  return given.length === 0 ? undefined : parameters;
}
