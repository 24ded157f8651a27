import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { printableLines } from "../../../../pkg/base/printable.ts";
import { rejectOptions } from "../../../../pkg/database/transfer/file-format.ts";
import { importData } from "../../../../pkg/database/transfer/import/import-data.ts";
import type { ImportDeps } from "../../../../pkg/database/transfer/import/import-run.ts";
import type {
  BadRow,
  ImportOptions,
  ImportPlan,
  ImportResult,
  ImportSource,
} from "../../../../pkg/database/transfer/index.ts";
import { EXIT } from "../../../exit-codes.ts";
import type { ClientOptions } from "../../client.ts";
import { usageError } from "../../failure.ts";
import { requireGraph } from "../../graph-only.ts";
import type { Io } from "../../io.ts";
import { type CommandResult, table } from "../../output.ts";
import type { SettingsOptions } from "../../settings.ts";
import type { FileGroup } from "./file-group.ts";
import type { ImportedNode } from "./offline-import.ts";
import { countText, showProgress } from "./progress.ts";
import { connectRemote } from "./remote-database.ts";

type Flags = ImportOptions & ClientOptions & SettingsOptions & { readonly json?: boolean };

/** A dry run, and a run that skips them, lists all bad rows. */
const LISTED_BEFORE_FAILING = 20;

export async function runImport(
  file: string | undefined,
  groups: readonly FileGroup[],
  flags: Flags,
  io: Io,
): Promise<CommandResult> {
  const { json = false, dryRun, skipBadRows } = flags;
  const isOffline = flags.dataDir !== undefined;
  if (isOffline) rejectOptions(flags, ["endpoint", "token", "caFile"], "an import with --data-dir");
  else rejectOptions(flags, ["config"], "an import without --data-dir");
  let listed = 0;
  const onBadRow = (row: BadRow) => {
    listed += 1;
    const text = printableLines(`${row.file}: line ${row.line}: ${row.reason}\n`);
    if (json) return;
    if (dryRun) io.out(text);
    else if (skipBadRows || listed <= LISTED_BEFORE_FAILING) io.err(text);
  };
  const readsInput = file === "-" || groups.some((group) => group.file.includes("-"));
  const directory = readsInput ? mkdtempSync(join(tmpdir(), "nornicctl-")) : "";
  const copy = join(directory, "standard input");
  try {
    const source = sourceOf(file, groups, (path) => (path === "-" ? copy : path));
    const load = async (deps: ImportDeps) => {
      // An import reads its input several times.
      if (readsInput) await pipeline(io.input ?? [], createWriteStream(copy));
      return importData(deps, source, {
        ...flags,
        onBadRow,
        onPlan: json ? undefined : (plan) => io.out(printableLines(planText(plan))),
        onProgress: showProgress(io, json),
      });
    };
    const result = isOffline
      ? await (await import("./offline-import.ts")).importOffline(flags, io, load)
      : await load(await connectGraph(flags, io));
    const exit = dryRun && result.badRowCount > 0 ? EXIT.problemFound : EXIT.ok;
    return { exit, json: result, text: resultText(result) };
  } finally {
    if (readsInput) rmSync(directory, { recursive: true, force: true });
  }
}

async function connectGraph(options: ClientOptions, io: Io): Promise<ImportDeps> {
  const deps = await connectRemote(options, io);
  requireGraph(deps.client.endpoint, deps.discovery, "NO_GRAPH");
  return deps;
}

function sourceOf(
  file: string | undefined,
  groups: readonly FileGroup[],
  resolve: (path: string) => string,
): ImportSource {
  const usage = (message: string) => usageError(message, "nornicctl import --help");
  const [first, second] = groups;
  if (first === undefined && file === undefined)
    throw usage("name a file, or pass --nodes, --relationships or --table");
  if (first === undefined) return resolve(file as string);
  if (groups.some(({ kind }) => kind === "table")) {
    const files = [...first.file, ...(file === undefined ? [] : [file])].map(resolve);
    if (second !== undefined) throw usage("--table takes an import of its own");
    if (files.length === 0) throw usage("--table needs a file");
    return { table: first.name as string, file: files, header: first.header };
  }
  if (file !== undefined) throw usage(`${file} cannot be combined with --nodes or --relationships`);
  const of = (kind: FileGroup["kind"]) =>
    groups
      .filter((group) => group.kind === kind)
      .map((group) => ({
        ...group,
        file: group.file.map(resolve),
        properties: group.properties
          ?.split(",")
          .map((name) => name.trim())
          .filter(Boolean),
      }));
  return {
    nodes: of("nodes").map((group) => ({
      ...group,
      labels: group.name?.split(":").filter(Boolean),
    })),
    relationships: of("relationships").map((group) => ({ ...group, type: group.name })),
  };
}

function planText({ file, dialect, columns, target }: ImportPlan): string {
  const types = columns.map(({ name, type }) => `${name} ${type}`).join(", ");
  return `${file}: ${dialect}\n${types && `  columns  ${types}\n`}  imports  ${target}\n`;
}

function resultText(result: ImportResult & { readonly node?: ImportedNode }): string {
  const { dryRun, schema, statements, rows, badRowCount, warnings, node } = result;
  const number = (count: number) => count.toLocaleString("en-US");
  const entities = (name: "nodes" | "relationships") => {
    const { created, unchanged, kept, replaced, updated } = result[name];
    const parts = [
      `${number(created)} ${dryRun ? "to create" : "created"}`,
      updated > 0 && `${number(updated)} ${dryRun ? "to update" : "updated"}`,
      replaced > 0 && `${number(replaced)} ${dryRun ? "to replace" : "replaced"}`,
      unchanged > 0 && `${number(unchanged)} already present`,
      kept > 0 && `${number(kept)} kept with other content`,
    ];
    return [name, parts.filter(Boolean).join(", ")];
  };
  const { read, ...outcomes } = result.records;
  const accounts = Object.entries(outcomes)
    .filter(([name, count]) => name !== "executed" || count > 0)
    .map(([name, count]) => `${number(count)} ${name}`);
  const lines = [
    ["records", `${number(read)} read: ${accounts.join(", ")}`],
    entities("nodes"),
    entities("relationships"),
    schema > 0 && ["schema", countText(schema, "index or constraint", "indexes and constraints")],
    statements > 0 && ["statements", number(statements)],
    rows > 0 && ["table rows", number(rows)],
    badRowCount > 0 && ["bad rows", `${number(badRowCount)}${dryRun ? "" : " skipped"}`],
    ...(node
      ? Object.entries({ directory: node.dataDir, node: node.nodeId, cluster: node.clusterId })
      : []),
    ...warnings.map((warning) => ["note", warning]),
  ];
  const next = node ? `next: ${node.next}\n` : "";
  return (
    table(lines.filter((line) => line !== false)) +
    (dryRun ? "dry run: nothing was written\n" : next)
  );
}
