/** Converts logged commands back to SQL, for `nornicctl salvage` and `nornicctl backup log`. */

import { decodeEnvelope } from "../../replication/command-envelope.ts";
import type { CommandSql } from "../../replication/ports/command-sql.ts";
import type { Entry } from "../../replication/ports/index.ts";
import { ROLLED_BACK } from "../format/batch.ts";
import { decodeCommand, loggedStatements, type SqliteCommand } from "../format/command.ts";
import { type Execution, FLAG_DEFAULTS, type Flag } from "../format/execution.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { inlineParameters } from "../sql/inline-parameters.ts";
import { stringify } from "../values.ts";
import { withParts } from "../writer/transcript-parts.ts";

const comment = (text: string): string => text.replace(/^/gm, "-- ");
const incomplete = (text: string): CommandSql => ({ sql: comment(text), isIncomplete: true });

function commandOf({ payload }: Entry): SqliteCommand | undefined {
  const { type, data } = decodeEnvelope(payload);
  return decodeCommand(Number(type), data);
}

export function commandToSql(entry: Entry, tail: () => Iterable<Entry>): CommandSql {
  const command = commandOf(entry);
  if (command === undefined) return { sql: comment("not a SQLite command"), isRejected: true };
  const { body, execution } = command;
  const isRejected =
    execution?.error !== undefined ||
    (execution !== undefined && execution.index !== entry.index) ||
    (body[0] === "commit" && body[2] === ROLLED_BACK);
  return { ...describe(command, tail), isRejected };
}

function describe(command: SqliteCommand, tail: () => Iterable<Entry>): CommandSql {
  const { body, execution } = command;
  switch (body[0]) {
    case "sql":
    case "statement":
    case "commit":
      return { sql: transactionOf(command) };
    case "call": {
      const name = `function ${JSON.stringify(body[1])}`;
      const whole = execution?.transcript && withTranscript(execution, tail);
      if (whole === undefined)
        return incomplete(`${name}, whose statements are unavailable: ${stringify(body[2])}`);
      return { sql: `${comment(name)}\n${transactionOf({ ...command, execution: whole })}` };
    }
    case "migrate":
      return { sql: comment(`migration ${body[1]}, which the application applies:\n${body[2]}`) };
    case "adopt":
      return incomplete("the adoption of a SQLite file");
    case "import":
      return incomplete("the import of a SQLite file, which replaced the database");
    case "files": {
      const paths = body[1].changes.map(({ root, path }) => JSON.stringify(`${root}/${path}`));
      return { sql: comment(`files of the application: ${paths.join(", ") || "chunks only"}`) };
    }
    default:
      return { sql: comment(`an internal entry (${body[0]})`) };
  }
}

/** Adds the steps that the preceding entries hold. Undefined if they are missing or too large. */
function withTranscript(execution: Execution, tail: () => Iterable<Entry>): Execution | undefined {
  const { index, parts } = execution;
  if (parts === undefined) return execution;
  const chunks: Buffer[] = [];
  for (const entry of tail()) {
    if (entry.index >= index) break;
    const chunk = entry.index >= index - parts ? commandOf(entry)?.chunk : undefined;
    if (chunk !== undefined) chunks.push(chunk);
  }
  if (chunks.length < parts) return undefined;
  try {
    return withParts(execution, chunks, SQLITE_LIMITS.transcriptCharsMax);
  } catch (error) {
    if (Object(error).code === "ERR_BUFFER_TOO_LARGE") return undefined;
    throw error;
  }
}

/** The statements as one transaction, under the pragmas of the client's connection. */
function transactionOf(command: SqliteCommand): string {
  const { body, execution } = command;
  const statements = loggedStatements(command).map(([sql, params]) =>
    inlineParameters(sql, params),
  );
  if (statements.length === 0) return comment("a transaction without writes");
  const { toggled = [] } = (body[0] === "statement" ? body[3] : execution?.transcript?.state) ?? {};
  const pragma = (flag: Flag, isOn: boolean): string => `PRAGMA ${flag} = ${isOn};`;
  const toggle = (flag: Flag): string => pragma(flag, !FLAG_DEFAULTS[flag]);
  const changed = (Object.keys(FLAG_DEFAULTS) as Flag[]).filter(
    (flag) => toggled.includes(flag) || statements.includes(toggle(flag)),
  );
  return [
    ...toggled.map(toggle),
    ...(statements.length > 1 ? ["BEGIN;", ...statements, "COMMIT;"] : statements),
    ...changed.map((flag) => pragma(flag, FLAG_DEFAULTS[flag])),
  ].join("\n");
}
