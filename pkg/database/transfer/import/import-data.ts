import { importCsvGraph } from "../csv/import-csv-graph.ts";
import { holdsJson } from "../csv/json-table.ts";
import { TransferError, usageError } from "../errors.ts";
import { formatOf, rejectOptions } from "../file-format.ts";
import {
  EXISTING_POLICIES,
  type ImportOptions,
  type ImportResult,
  type ImportSource,
} from "../options.ts";
import { importCypher } from "../script/import-cypher.ts";
import { importCsvTable } from "../tables/import-csv-table.ts";
import { importSql } from "../tables/import-tables.ts";
import { declaredSqlEncoding, readSqlScript } from "../tables/sql-script.ts";
import { importGraph } from "./graph-import.ts";
import { declaredXmlEncoding, GraphmlInput } from "./graphml-input.ts";
import { type ImportDeps, ImportRun } from "./import-run.ts";
import { JsonlInput } from "./jsonl-input.ts";

const CSV_LAYOUT = [
  "delimiter",
  "quote",
  "padShortRows",
  "emptyRows",
  "repeatedHeaders",
  "skipLines",
  "spreadsheet",
] as const;
const CSV = [...CSV_LAYOUT, "column", "decimal", "dateOrder", "null"] as const;
const GRAPH_CSV = ["arrayDelimiter", "idType"] as const;
const GRAPH = ["existing", "idPrefix", "key"] as const;
const PARTS = ["only", "restart", "resume"] as const;
const DUMP = [...PARTS, "allowIncomplete"] as const;
const CHOICES = {
  existing: EXISTING_POLICIES,
  only: ["graph", "tables"],
  decimal: [".", ","],
  dateOrder: ["dmy", "mdy"],
  emptyRows: ["keep", "skip"],
  repeatedHeaders: ["keep", "skip"],
  idType: ["string", "integer"],
} as const;

/** @throws TransferError, whose message says whether anything was written */
export async function importData(
  deps: ImportDeps,
  source: ImportSource,
  options: ImportOptions = {},
): Promise<ImportResult> {
  for (const [name, choices] of Object.entries<readonly unknown[]>(CHOICES)) {
    const value = options[name as keyof typeof CHOICES];
    if (value !== undefined && !choices.includes(value))
      throw usageError(`${name} cannot be ${JSON.stringify(value)}`, `use ${choices.join(" or ")}`);
  }
  if (options.restart) rejectOptions(options, ["resume"], "an import with --restart");
  const run = new ImportRun(deps, options);
  if (run.isOffline) checkOffline(source, options);
  try {
    await (typeof source === "string" ? importFile(run, source) : importCsv(run, source));
    return run.result;
  } catch (error) {
    if (!(error instanceof TransferError) || error.code === "USAGE") throw error;
    const outcome =
      run.mayHaveWritten && !run.isOffline
        ? "Part of the input is imported, and running the import again resumes it."
        : "Nothing was imported by this run.";
    const hint = error.hint || "remove the cause, then run the import again";
    throw new TransferError(error.code, `${error.message}\n${outcome}`, hint, { cause: error });
  }
}

/** An empty store has nothing to match or resume, and only a node executes statements. */
function checkOffline(source: ImportSource, options: ImportOptions): void {
  const subject = "an import with --data-dir";
  const needsNode = (what: string) =>
    usageError(
      `${what} does not apply to ${subject}`,
      "start the node, and import without --data-dir",
    );
  rejectOptions(options, ["existing", "append", "restart", "resume"], subject);
  if (options.only === "tables") throw needsNode("--only tables");
  if (typeof source !== "string" && "table" in source) throw needsNode("--table");
  const format = typeof source === "string" && formatOf(source, options.format);
  if (format === "cypher" || format === "sql") throw needsNode(`the format ${format}`);
}

async function importFile(run: ImportRun, path: string): Promise<void> {
  const { options } = run;
  const format = formatOf(path, options.format);
  const subject = `the format ${format}`;
  if (format === "csv" || format === "graphml") rejectOptions(options, DUMP, subject);
  if (format === "csv") return importCsvGraph(run, [[undefined, { file: path }]]);
  rejectOptions(options, [...CSV, ...GRAPH_CSV], subject);
  if (format === "jsonl" || format === "apoc") return importJsonl(run, path);
  rejectOptions(options, ["ignoreExtraColumns"], subject);
  if (format !== "graphml") rejectOptions(options, ["only", "append", ...GRAPH], subject);
  if (format === "cypher") return importCypher(run, path);
  if (format === "graphml") {
    const input = new GraphmlInput(run, run.open(path, declaredXmlEncoding));
    return importGraph(run, [input]);
  }
  const file = run.open(path, declaredSqlEncoding);
  const [start = ""] = file.checkedText();
  const isDump = start.slice(0, 200).includes("PostgreSQL database dump");
  run.addPlan({
    file: path,
    dialect: `SQL ${isDump ? "dump" : "script"}, ${file.encoding}`,
    columns: [],
    target: "statements and rows",
  });
  return importSql(run, {
    path,
    size: file.size,
    isDump,
    read: () => readSqlScript(file, options.allowIncomplete),
  });
}

function importJsonl(run: ImportRun, path: string): Promise<void> {
  const { only, key = [] } = run.options;
  if (only === "tables") rejectOptions(run.options, ["key", "append"], "--only tables");
  const file = run.open(path);
  const input = new JsonlInput(run, file);
  input.checkComplete();
  if (run.isOffline && only === undefined)
    for (const { line } of input.sqlUnits())
      throw usageError(
        `${path}: line ${line} belongs to a SQL table, which an import with --data-dir cannot create`,
        "pass --only graph; then start the node, and import the file with --only tables",
      );
  run.addPlan({
    file: path,
    dialect: `${input.isLossless ? "lossless" : "APOC's"} JSON Lines, ${file.encoding}`,
    columns: [],
    target:
      only === "tables"
        ? only
        : `nodes and relationships by ${[key, "element id"].flat().join(" or ")}`,
  });
  const graph = async () => {
    if (only !== "tables") await importGraph(run, [input]);
  };
  if (only === "graph" || run.isOffline) return graph();
  return importSql(
    run,
    { path, size: input.size, isDump: true, read: () => input.sqlUnits() },
    graph,
  );
}

function importCsv(run: ImportRun, source: Exclude<ImportSource, string>): Promise<void> {
  const { options } = run;
  if (!["csv", "jsonl", "apoc"].includes(options.format ?? "csv"))
    rejectOptions(options, ["format"], "CSV files and JSON records");
  if ("table" in source) {
    if (holdsJson(run, source))
      throw usageError(
        "--table reads CSV, not JSON",
        "write CSV, as with pandas' to_csv or jq's @csv, or import the records with --nodes",
      );
    rejectOptions(options, ["idPrefix", ...GRAPH_CSV, "only", "allowIncomplete"], "a table");
    if (options.key !== undefined) rejectOptions(options, ["append"], "a table with --key");
    return importCsvTable(run, source.table, source);
  }
  const { nodes = [], relationships = [] } = source;
  const areJson = [...nodes, ...relationships].map((spec) => holdsJson(run, spec));
  rejectOptions(options, areJson.includes(true) ? PARTS : DUMP, "--nodes and --relationships");
  if (areJson.length > 0 && !areJson.includes(false))
    rejectOptions(options, [...CSV_LAYOUT, "ignoreExtraColumns"], "JSON records");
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
