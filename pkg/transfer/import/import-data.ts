import { CsvGraphInput } from "../csv/graph-input.js";
import type { IdGroups } from "../csv/id-groups.js";
import { TransferError, usageError } from "../errors.js";
import { formatOf, rejectOptions } from "../file-format.js";
import {
  EXISTING_POLICIES,
  type ImportOptions,
  type ImportResult,
  type ImportSource,
  type NodeFiles,
  type RelationshipFiles,
} from "../options.js";
import { importCypher } from "../script/import-cypher.js";
import { importCsvTable } from "../tables/import-csv-table.js";
import { importSql } from "../tables/import-tables.js";
import { declaredSqlEncoding, readSqlScript } from "../tables/sql-script.js";
import { importGraph } from "./graph-import.js";
import type { EntityKind } from "./graph-input.js";
import { declaredXmlEncoding, GraphmlInput } from "./graphml-input.js";
import { ImportRun, type TransferDeps } from "./import-run.js";
import { JsonlInput } from "./jsonl-input.js";

const CSV = [
  "delimiter",
  "decimal",
  "dateOrder",
  "null",
  "skipLines",
  "ignoreExtraColumns",
  "spreadsheet",
] as const;
const GRAPH_CSV = ["arrayDelimiter", "idType"] as const;
const GRAPH = ["existing", "idPrefix"] as const;
const CHOICES = {
  existing: EXISTING_POLICIES,
  only: ["graph", "tables"],
  decimal: [".", ","],
  dateOrder: ["dmy", "mdy"],
  idType: ["string", "integer"],
} as const;

/** @throws TransferError, whose message says whether anything was written */
export async function importData(
  deps: TransferDeps,
  source: ImportSource,
  options: ImportOptions = {},
): Promise<ImportResult> {
  for (const [name, choices] of Object.entries<readonly unknown[]>(CHOICES)) {
    const value = options[name as keyof typeof CHOICES];
    if (value !== undefined && !choices.includes(value))
      throw usageError(`${name} cannot be ${JSON.stringify(value)}`, `use ${choices.join(" or ")}`);
  }
  const run = new ImportRun(deps, options);
  try {
    await (typeof source === "string" ? importFile(run, source) : importCsv(run, source));
    return run.result;
  } catch (error) {
    if (!(error instanceof TransferError) || error.code === "USAGE") throw error;
    const outcome = run.mayHaveWritten
      ? "Part of the input is imported, and running the import again resumes it."
      : "Nothing was imported by this run.";
    const hint = error.hint || "remove the cause, then run the import again";
    throw new TransferError(error.code, `${error.message}\n${outcome}`, hint, { cause: error });
  }
}

async function importFile(run: ImportRun, path: string): Promise<void> {
  const { options } = run;
  const format = formatOf(path, options.format);
  if (format === "csv") return importCsvGraph(run, [[undefined, { file: path }]]);
  const subject = `the format ${format}`;
  rejectOptions(options, [...CSV, ...GRAPH_CSV, "append"], subject);
  if (format === "jsonl" || format === "apoc") return importJsonl(run, path);
  rejectOptions(options, format === "graphml" ? ["only", "restart"] : ["only", ...GRAPH], subject);
  if (format === "cypher") return importCypher(run, path);
  if (format === "graphml") {
    const input = new GraphmlInput(run, run.open(path, declaredXmlEncoding));
    return importGraph(run, [input], options.existing ?? "fail");
  }
  const file = run.open(path, declaredSqlEncoding);
  const [start = ""] = file.checkedText();
  const isDump = start.slice(0, 200).includes("PostgreSQL database dump");
  return importSql(run, { path, size: file.size, isDump, read: () => readSqlScript(file) });
}

function importJsonl(run: ImportRun, path: string): Promise<void> {
  const { only, existing } = run.options;
  const input = new JsonlInput(run.open(path));
  const graph = async () => {
    if (only !== "tables")
      await importGraph(run, [input], existing ?? (input.isLossless ? "keep" : "fail"));
  };
  if (only === "graph") return graph();
  return importSql(
    run,
    { path, size: input.size, isDump: true, read: () => input.sqlUnits() },
    graph,
  );
}

function importCsv(run: ImportRun, source: Exclude<ImportSource, string>): Promise<void> {
  const { options } = run;
  if ((options.format ?? "csv") !== "csv") rejectOptions(options, ["format"], "CSV files");
  if ("table" in source) {
    rejectOptions(options, [...GRAPH, ...GRAPH_CSV, "only"], "a table");
    return importCsvTable(run, source.table, source);
  }
  const { nodes = [], relationships = [] } = source;
  if (nodes.length + relationships.length === 0)
    throw usageError(
      "there is nothing to import",
      "name a file, or pass --nodes or --relationships",
    );
  return importCsvGraph(run, [
    ...nodes.map((spec) => ["node", spec] as const),
    ...relationships.map((spec) => ["relationship", spec] as const),
  ]);
}

async function importCsvGraph(
  run: ImportRun,
  specs: readonly (readonly [EntityKind | undefined, NodeFiles & RelationshipFiles])[],
): Promise<void> {
  rejectOptions(run.options, ["only", "append", "restart"], "CSV files for the graph");
  const groups: IdGroups = new Map();
  const inputs = specs.map(([kind, spec]) => new CsvGraphInput(run, spec, kind, groups));
  for (const input of inputs) await input.survey();
  await importGraph(run, inputs, run.options.existing ?? "fail");
}
