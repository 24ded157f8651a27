import type { Logger } from "../../runtime/index.ts";
import type { CheckedDefinition } from "../api/definition.ts";
import type { WriteFindings } from "../scan/write-checks.ts";

interface Findings extends WriteFindings {
  readonly isEmpty: boolean;
}

export function sourceDiffers(from: string): string {
  return `${from} differs from the file that was adopted, so the replicated database may lack its data: remove the option "from" to keep the database, or start all nodes on new data directories to adopt this file`;
}

/** Warns of what an application may not expect from the file that is about to be adopted. */
export function logFindings(
  logger: Logger,
  definition: CheckedDefinition,
  findings: Findings,
): void {
  const { from } = definition;
  const { unsupported, violating, cascading, isEmpty } = findings;
  if (isEmpty) {
    const hint = 'if it should hold data, correct the option "from" and use new data directories';
    logger.log("warn", "sqlite_source_empty", `[sqlite] ${from} is empty`, { hint });
    return;
  }
  for (const { table, reason } of unsupported) {
    const text = `[sqlite] Some statements on ${table} will fail: ${reason}`;
    const hint = "add a migration that replaces the default, trigger, view or foreign key";
    logger.log("warn", "sqlite_table_unsupported", text, { table, hint });
  }
  // The drivers enforce foreign keys exactly when the real ones do.
  if (definition.isApplicationFile || violating.length + cascading.length === 0) return;
  const text = `[sqlite] The foreign keys of ${from} are enforced: DELETE, UPDATE and REPLACE of a parent row run their actions`;
  logger.log("warn", "sqlite_foreign_keys_enforced", text, {
    violating: violating.join(", ") || undefined,
    cascading: cascading.join(", ") || undefined,
    hint: "if the previous program did not enforce them, review its writes to these tables and their parents",
  });
}
