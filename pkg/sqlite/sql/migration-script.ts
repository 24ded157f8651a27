import { createHash } from "node:crypto";
import { ReplicationError } from "../../replication/errors.ts";
import { invalid, notReplicable } from "../errors.ts";
import { classifyScripted, pragmaOf, type StatementInfo, statementsOf } from "./classify.ts";
import { IGNORED_PRAGMAS_LEVEL } from "./ignored-pragmas.ts";
import { leadingWords, textOf } from "./tokens.ts";

export interface MigrationScript {
  readonly steps: readonly (StatementInfo | { readonly legacyAlterTable: boolean })[];
  /**
   * True if foreign keys are checked once at the end, and their actions do not run. Otherwise the
   * `DROP TABLE` of a table rebuild would cascade to the rows that reference the table.
   */
  readonly suspendsForeignKeys: boolean;
}

/** @throws ReplicationError `INVALID` for a statement that cannot be replicated */
export function parseMigration(script: string, level?: number): MigrationScript {
  const steps: MigrationScript["steps"][number][] = [];
  let suspendsForeignKeys = false;
  for (const tokens of statementsOf(script)) {
    const words = leadingWords(tokens);
    // The whole script is one transaction already.
    if (/^(begin( deferred| immediate| exclusive)?|commit|end)( transaction)?$/.test(words))
      continue;
    if (tokens[0]?.word === "vacuum")
      throw notReplicable("VACUUM in a migration", "it cannot run in a transaction; use execute()");
    const pragma = words.startsWith("pragma ") ? pragmaOf(tokens) : undefined;
    const isOn = /^(on|yes|true|[1-9]\d*)$/.test(pragma?.argument ?? "");
    const setting = pragma?.argument === undefined ? undefined : pragma.name;
    if (setting === "foreign_keys") suspendsForeignKeys ||= !isOn;
    else if (setting === "legacy_alter_table") steps.push({ legacyAlterTable: isOn });
    else steps.push(classifyStep(textOf(script, tokens), level));
    suspendsForeignKeys ||= words.startsWith("drop table");
  }
  return { steps, suspendsForeignKeys };
}

function classifyStep(sql: string, level = IGNORED_PRAGMAS_LEVEL): StatementInfo {
  const info = classifyScripted(sql, level);
  if (!info.isIgnoredPragma || level >= IGNORED_PRAGMAS_LEVEL) return info;
  throw invalid(
    `${sql} in a migration needs format level ${IGNORED_PRAGMAS_LEVEL}: remove it, or upgrade every node and run nornicctl upgrade finish`,
  );
}

/** Ignores line endings, which a checkout on another system changes. */
export function migrationChecksum(script: string): string {
  return createHash("sha256").update(script.replaceAll("\r\n", "\n")).digest("hex");
}

export function editedMigration(number: number): ReplicationError {
  return new ReplicationError(
    "CONFLICT",
    `migration ${number} was edited after it was applied; the database is unchanged: restore its text, and add the change as a new migration`,
  );
}
