import { basename } from "node:path";
import { isRefusal, TransferError } from "../errors.ts";
import { importKey } from "../import/checkpoint.ts";
import type { ImportRun } from "../import/import-run.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import { DumpOrder } from "./dump-order.ts";
import { SqlLoader } from "./sql-loader.ts";
import { isGenerated, NAME, type SqlUnit } from "./sql-unit.ts";

export interface SqlInput {
  readonly path: string;
  readonly size: number;
  /** Its definitions, rows and keys come in the order of `pg_dump`, so they may be reordered. */
  readonly isDump: boolean;
  read(): Iterable<SqlUnit>;
}

/** Reads the whole input once, so that a malformed file is rejected before the first write. */
export async function surveyUnits(
  run: ImportRun,
  { size, read }: Pick<SqlInput, "size" | "read">,
  visit: (unit: SqlUnit) => void = () => {},
): Promise<void> {
  const reportsNow = !run.options.skipBadRows && !run.options.dryRun;
  run.beginPhase("checking", size);
  let count = 0;
  for (const unit of read()) {
    if (!isGenerated(unit)) run.records.read += 1;
    if (unit.kind !== "bad") visit(unit);
    else if (reportsNow) run.addBadRow({ file: unit.file, line: unit.line, reason: unit.reason });
    count += 1;
    if (count % TRANSFER_LIMITS.batchRows === 0) await run.advance(TRANSFER_LIMITS.batchRows);
  }
  run.stopAtBadRows();
}

const CREATE = new RegExp(`^CREATE (?:TABLE|VIEW|SEQUENCE) (${NAME})`);

/**
 * Imports a script, or the tables of a lossless file.
 * @param graph - imports the rest of a lossless file, once it is known that the tables can follow
 */
export async function importSql(run: ImportRun, input: SqlInput, graph?: () => Promise<void>) {
  const order = new DumpOrder();
  const created: string[] = [];
  let isEmpty = true;
  await surveyUnits(run, input, (unit) => {
    isEmpty = false;
    if (input.isDump) order.survey(unit);
    if (unit.kind === "statement") created.push(...(CREATE.exec(unit.text)?.slice(1) ?? []));
  });
  const { read } = run.records;
  if (isEmpty) return graph?.();
  const loader = new SqlLoader(run, input.path, importKey(basename(input.path)));
  try {
    const resumed = await loader.interrupted();
    const isPresent = graph && !resumed && (await existsAlready(run, loader, created));
    await graph?.();
    if (isPresent) {
      run.records.skipped += read;
      return;
    }
    const { passes, units } = order.plan(input.read);
    run.beginPhase(run.options.dryRun ? "checking" : "importing", passes * input.size);
    await loader.load(units, resumed);
  } finally {
    await loader.close();
  }
}

/** Rows have no ids by which they could be merged, so existing tables are never changed. */
async function existsAlready(run: ImportRun, loader: SqlLoader, names: readonly string[]) {
  const existing: string[] = [];
  for (const name of names)
    try {
      await loader.use((client) => client.query(`SELECT 1 FROM ${name} LIMIT 0`));
      existing.push(name);
    } catch (error) {
      if (!isRefusal(error) || error.code !== "42P01") throw error;
    }
  if (existing.length === 0) return false;
  const list = existing.slice(0, 5).join(", ") + (existing.length > 5 ? ", …" : "");
  if (existing.length < names.length || (run.options.existing ?? "keep") !== "keep")
    throw new TransferError(
      "CONFLICT",
      `the file defines relations that exist: ${list}`,
      "drop them, or pass --only graph",
    );
  run.warn(`no rows were imported, because all tables of the file exist: ${list}`);
  return true;
}
