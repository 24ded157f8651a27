/**
 * A function that was logged before it ran can catch an error and store its message. These messages
 * and their precedence are therefore part of format level 8, although their advice is outdated.
 */

import { notReplicable } from "../errors.ts";
import {
  classifyWrite,
  isTemporary,
  pragmaOf,
  REPLICATED_PRAGMAS,
  type StatementInfo,
  statementsOf,
  verbOf,
} from "../sql/classify.ts";
import { INSPECTING_PRAGMAS, REPORTING_PRAGMAS, SCHEMA_PRAGMAS } from "../sql/local-state.ts";
import { leadingWords, type Token } from "../sql/tokens.ts";

const LEVEL = 8;

export function classifyAtLevel8(sql: string): StatementInfo {
  try {
    return classifyWrite(sql, LEVEL);
  } catch (error) {
    const [tokens = [], ...others] = statementsOf(sql);
    throw rejectionOf(tokens, others.length === 0) ?? error;
  }
}

function rejectionOf(tokens: readonly Token[], isAlone: boolean): Error | undefined {
  const verb = verbOf(tokens);
  if (/^(begin|commit|end|rollback|savepoint|release)$/.test(verb)) {
    return notReplicable(
      verb.toUpperCase(),
      "there are no interactive transactions; use batch(), or a transaction function to read and then write",
    );
  }
  if (verb === "vacuum") {
    return notReplicable(
      "VACUUM",
      "it cannot run in a transaction; free pages are reused, and a snapshot gives a copy",
    );
  }
  if (verb === "create" && isTemporary(tokens)) {
    return notReplicable(
      "a temporary (TEMP) table, view or trigger",
      "it would be lost at a restart; use an ordinary one, or WITH",
    );
  }
  if (verb === "explain" && isAlone && !/^explain (query plan )?pragma/.test(leadingWords(tokens)))
    return notReplicable("EXPLAIN in a write", "use query()");
  return verb === "pragma" ? pragmaRejection(tokens, isAlone) : undefined;
}

function pragmaRejection(tokens: readonly Token[], isAlone: boolean): Error | undefined {
  const { schema, name, argument } = pragmaOf(tokens);
  if (schema !== "main" || REPLICATED_PRAGMAS.includes(name) || SCHEMA_PRAGMAS.has(name))
    return undefined;
  if (INSPECTING_PRAGMAS.has(name) || (REPORTING_PRAGMAS.has(name) && argument === undefined))
    return isAlone ? notReplicable(`PRAGMA ${name} in a write`, "use query()") : undefined;
  return notReplicable(
    `PRAGMA ${name}`,
    name === "foreign_keys"
      ? "foreign keys are always enforced; rebuild a table in a migration"
      : "only user_version, application_id, defer_foreign_keys can be set",
  );
}
