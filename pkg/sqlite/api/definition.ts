import { isSafeCount } from "../../base/index.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { invalid, SqliteError } from "../errors.ts";
import { parseMigration } from "../sql/migration-script.ts";
import type { TransactionFunctions } from "./transactions.ts";
import type { SqliteDefinition } from "./types.ts";

export interface CheckedDefinition {
  readonly migrations: readonly string[];
  readonly from: string | undefined;
  /** True if `from` is the file that the application opens through the drivers. */
  readonly isApplicationFile?: boolean;
  /** The application has no named database, so the replica holds only its files. */
  readonly hasOnlyFiles?: boolean;
  /** The launcher runs the application, and its file must stay as it is. */
  readonly isTrial?: boolean;
  /** The node belongs to `run`, and so does not share its output with the application. */
  readonly isSupervised?: boolean;
  readonly baseline: number | undefined;
  readonly transactions: TransactionFunctions;
  readonly version: number;
}

/** @throws ReplicationError `INVALID` */
export function checkDefinition(definition: SqliteDefinition): CheckedDefinition {
  const { migrations = [], from, baseline, transactions = {}, version = 1 } = definition;
  if (!isSafeCount(version) || version === 0) throw invalid("version must be a positive integer");
  if (from !== undefined && (typeof from !== "string" || from === "")) {
    throw invalid("from must be the path of a SQLite file");
  }
  if (typeof transactions !== "object" || transactions === null || Array.isArray(transactions)) {
    throw invalid("transactions must be an object of functions");
  }
  for (const [name, run] of Object.entries(transactions)) {
    if (typeof run !== "function" || Symbol.toStringTag in run) {
      throw invalid(`transactions.${name} must be a synchronous function`);
    }
  }
  if (!Array.isArray(migrations)) throw invalid("migrations must be an array of SQL scripts");
  if (baseline !== undefined && (!isSafeCount(baseline) || baseline > migrations.length)) {
    throw invalid(`baseline must be a number of migrations, from 0 to ${migrations.length}`);
  }
  if (baseline && from === undefined) throw invalid('baseline needs the option "from"');
  for (const [at, script] of migrations.entries()) {
    // A script of the baseline never runs, so it may contain any statement.
    if (at < (baseline ?? 0) && typeof script === "string") continue;
    try {
      parseMigration(script);
    } catch (error) {
      throw migrationError(at + 1, error);
    }
  }
  return {
    migrations: [...migrations],
    from,
    baseline,
    transactions: { ...transactions },
    version,
  };
}

export function migrationError(number: number, error: unknown): unknown {
  const message = `migration ${number} was not applied: ${(error as Error).message}`;
  if (error instanceof SqliteError) return new SqliteError(error.code, message);
  return error instanceof ReplicationError && error.code === "INVALID" ? invalid(message) : error;
}
