import type { JsonObject } from "../../../base/index.ts";
import { DatabaseError, usageError } from "../errors.ts";
import { extensionOf, formatOf, rejectOptions } from "../file-format.ts";
import {
  type EntityLine,
  FORMAT_NAME,
  FORMAT_VERSION,
  type HeaderLine,
  lineOf,
  typeOfLine,
} from "../jsonl.ts";
import type { ExportOptions, ExportResult, ExportTarget, Format } from "../options.ts";
import { fetchBatches, setReadLevel } from "../sql-client.ts";
import { checkTableName, NUMBER_TYPES } from "../tables/import-csv-table.ts";
import { plainJson, writeApoc } from "./apoc-writer.ts";
import { CsvWriter, resultCell, writeGraphCsv } from "./csv-writer.ts";
import { writeCypher } from "./cypher-writer.ts";
import { type ExportDeps, ExportRun } from "./export-run.ts";
import type { GraphData, Output } from "./graph-data.ts";
import { writeGraphml } from "./graphml-writer.ts";
import { distinctEntities, entitiesIn } from "./query-entities.ts";
import { Spool } from "./spool.ts";
import { writeSql } from "./sql-writer.ts";

/**
 * @param given - its `parameters` are in the stored form
 * @throws TransferError; the file is then unchanged
 */
export async function exportData(
  deps: ExportDeps,
  target: ExportTarget,
  given: ExportOptions,
): Promise<ExportResult> {
  const path = typeof target === "string" ? target : target.nodes;
  const format = formatOf(
    path,
    given.format ?? (path === "-" ? "jsonl" : path === target ? undefined : "csv"),
  );
  const { query, table, sql } = given;
  if (format !== "csv")
    rejectOptions(given, ["delimiter", "spreadsheet", "sql", "table"], `the format ${format}`);
  if (format !== "csv" && path !== target)
    rejectOptions(given, ["format"], "--nodes and --relationships");
  if (format !== "jsonl" || query !== undefined) rejectOptions(given, ["only"], "this export");
  if (query === undefined) rejectOptions(given, ["parameters"], "an export without --query");
  else if (format === "sql") rejectOptions(given, ["query"], "the format sql");
  const delimiter = given.delimiter ?? (extensionOf(path) === "tsv" ? "\t" : undefined);
  const run = new ExportRun(deps, { ...given, delimiter });
  if (table !== undefined || sql !== undefined) {
    rejectOptions(
      given,
      ["query", ...(sql === undefined ? [] : ["table" as const])],
      "a SQL result",
    );
    if (path !== target) throw usageError("a SQL result is one file", "name it instead of --nodes");
    if (table !== undefined) checkTableName(table);
    await run.write(path, sqlResult(run, sql?.replace(/;\s*$/, "") ?? `SELECT * FROM ${table}`));
  } else if (query === undefined && format === "jsonl")
    await run.write(path, dump(run, given.only));
  else if (query !== undefined && format === "csv" && path === target)
    await run.write(path, cypherResult(run, query));
  else {
    const spool = new Spool();
    try {
      await (query === undefined
        ? convertDump(run, spool, target, format)
        : convertResult(run, spool, target, format));
    } finally {
      spool.close();
    }
  }
  return run.result;
}

/** Passes the node's stream on, and counts its lines. */
async function* dump(run: ExportRun, only: ExportOptions["only"]): AsyncGenerator<string> {
  const { level, signal } = run.options;
  let last: string | undefined;
  for await (const chunk of run.database.dump({ only, level, signal })) {
    for (let at = 0; at < chunk.length; at = chunk.indexOf("\n", at) + 1) {
      last = typeOfLine(chunk.slice(at, at + 32));
      if (last === "node") run.nodes += 1;
      else if (last === "relationship") run.relationships += 1;
      else if (last === "row") run.rows += 1;
      else if (last === "header")
        onHeader(run, JSON.parse(chunk.slice(at, chunk.indexOf("\n", at))), only);
    }
    run.reportProgress();
    yield chunk;
  }
  if (last !== "end")
    throw new DatabaseError(
      "transient",
      "UNREACHABLE",
      "the node ended the export early",
      "run the export again",
    );
}

function onHeader(run: ExportRun, header: HeaderLine, only: ExportOptions["only"]): void {
  const { position, nodes = 0, relationships = 0, tables = 0 } = header;
  run.position = position;
  if (only !== "tables") run.total = nodes + relationships;
  if (
    run.options.only === undefined &&
    only !== undefined &&
    (only === "graph" ? tables : nodes) > 0
  )
    run.warn(
      `this format omits the ${only === "graph" ? "tables" : "graph"}; a .jsonl file holds everything`,
    );
}

async function convertDump(run: ExportRun, spool: Spool, target: ExportTarget, format: Format) {
  for await (const chunk of dump(run, format === "sql" ? "tables" : "graph")) spool.append(chunk);
  if (format === "sql") return run.write(target as string, writeSql(spool.lines()));
  const schema: string[] = [];
  for (const line of spool.lines()) {
    const type = typeOfLine(line);
    if (type === "schema" || type === "index") schema.push(JSON.parse(line).cypher);
    else if (type !== "header") break;
  }
  if (schema.length > 0 && format !== "cypher")
    run.warn("this format omits indexes and constraints; a .jsonl file holds everything");
  function* entities(): Generator<EntityLine> {
    for (const line of spool.lines())
      if (/^(node|relationship)$/.test(typeOfLine(line) ?? "")) yield JSON.parse(line);
  }
  await writeGraph(run, { entities, schema }, target, format);
}

/** A result of nodes, relationships and paths is a graph. Any other result is a list of rows. */
async function convertResult(run: ExportRun, spool: Spool, target: ExportTarget, format: Format) {
  let columns: readonly string[] = [];
  let isGraph = true;
  for await (const batch of cypherRows(run, run.options.query as string)) {
    columns = batch.columns;
    isGraph &&= batch.rows.every((row) => [...entitiesIn(row)].every(Boolean));
    spool.append(batch.rows.map((row) => `${JSON.stringify(row)}\n`).join(""));
  }
  if (isGraph) {
    run.rows = 0;
    function* entities(): Generator<EntityLine> {
      [run.nodes, run.relationships] = [0, 0];
      for (const entity of distinctEntities(
        () => spool.lines(),
        format === "graphml" || format === "cypher",
      )) {
        run[entity.type === "node" ? "nodes" : "relationships"] += 1;
        yield entity;
      }
    }
    return writeGraph(run, { entities, schema: [] }, target, format);
  }
  if (format !== "jsonl" && format !== "apoc")
    throw usageError(
      "the result has values other than nodes, relationships and paths",
      "return only those, or export to one .csv or .jsonl file",
    );
  run.warn(
    "the result has values other than nodes, relationships and paths, so it is written as rows",
  );
  const json = format === "apoc" ? plainJson : JSON.stringify;
  function* objects(): Output {
    for (const line of spool.lines()) {
      const row = JSON.parse(line);
      yield `{${columns.map((name, at) => `${JSON.stringify(name)}:${json(row[at])}`).join(",")}}\n`;
    }
  }
  await run.write(target as string, objects());
}

function* writeJsonl(data: GraphData): Output {
  yield lineOf({ type: "header", format: FORMAT_NAME, version: FORMAT_VERSION });
  for (const entity of data.entities()) yield lineOf(entity);
  yield lineOf({ type: "end" });
}

const WRITERS = { jsonl: writeJsonl, apoc: writeApoc, graphml: writeGraphml, cypher: writeCypher };

async function writeGraph(run: ExportRun, data: GraphData, target: ExportTarget, format: Format) {
  if (format !== "csv")
    return run.write(target as string, WRITERS[format as keyof typeof WRITERS](data));
  const csv = new CsvWriter(run.options, run.warn);
  if (typeof target === "string") return run.write(target, writeGraphCsv(data, csv));
  await run.write(target.nodes, writeGraphCsv(data, csv, "node"), () =>
    run.write(target.relationships, writeGraphCsv(data, csv, "relationship")),
  );
}

async function* cypherRows(run: ExportRun, text: string) {
  const { parameters, level, signal } = run.options;
  for await (const batch of run.database.read(
    { text, parameters: parameters as JsonObject },
    { level, signal },
  )) {
    run.rows += batch.rows.length;
    run.reportProgress();
    yield batch;
  }
}

async function* cypherResult(run: ExportRun, text: string): AsyncGenerator<string> {
  const csv = new CsvWriter(run.options, run.warn);
  let isFirst = true;
  for await (const { columns, rows } of cypherRows(run, text)) {
    yield (isFirst ? csv.header(columns) : "") +
      rows.map((row) => csv.row(row.map(resultCell))).join("");
    isFirst = false;
  }
}

async function* sqlResult(run: ExportRun, text: string): AsyncGenerator<string> {
  const csv = new CsvWriter(run.options, run.warn);
  const client = await run.database.connectSql();
  try {
    if (run.options.level) await setReadLevel(client, run.options.level);
    await client.query("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY");
    let isFirst = true;
    for await (const { columns, types, rows } of fetchBatches(client, text)) {
      const cell = (value: string | null, at: number) =>
        value !== null && NUMBER_TYPES.includes(types[at] as number) ? { number: value } : value;
      run.rows += rows.length;
      run.reportProgress();
      yield (isFirst ? csv.header(columns) : "") +
        rows.map((row) => csv.row(row.map(cell))).join("");
      isFirst = false;
    }
  } finally {
    await client.close();
  }
}
