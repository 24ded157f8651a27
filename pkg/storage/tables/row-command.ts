import { isSafeCount } from "../../base/ids.ts";
import { CommandType } from "../../replication/command.ts";
import { invalid, toObject } from "../../replication/command-envelope.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { isFeatureEnabled, LEVEL_NEWEST } from "../apply/format-level.ts";
import type { EncodedCommand } from "../graph/commands.ts";
import type { Precondition } from "../graph/graph.ts";
import { checkJsonValues } from "../json-values.ts";
import { STORAGE_LIMITS } from "../limits.ts";
import { isKeyspaceName } from "./row.ts";
import {
  INDEX_KEYSPACE,
  NOTIFICATION_KEYSPACE,
  parseIndexDeclaration,
  parseNotification,
} from "./row-store.ts";

/** A write, or a precondition on the state before the command. */
export type RowStep =
  /**
   * Writes a row, subject to an optional precondition. Null `data` deletes the row. If `data` is
   * omitted, only the precondition is checked.
   */
  | {
      readonly space: string;
      readonly key: string;
      readonly data?: string | null;
      readonly if?: Precondition;
    }
  /** Precondition: exactly `count` keys begin with `prefix`, none newer than `version`. */
  | {
      readonly space: string;
      readonly prefix: string;
      readonly count: number;
      readonly version: number;
    };

/** An atomic change of table rows. Each row may be written by at most one step. */
export interface RowCommand {
  readonly rows: readonly RowStep[];
  /** Keyspaces to drop with all their rows, before any row is written. */
  readonly drop?: readonly string[];
}

/**
 * Encodes table row changes as one command for the log.
 * @throws ReplicationError `TOO_LARGE`; `INVALID` for a value that JSON would lose
 */
export function encodeRows(command: RowCommand): EncodedCommand {
  for (let at = 0; at < command.rows.length; at += 1) {
    const step: Readonly<Record<string, unknown>> = Object(command.rows[at]);
    // Only these fields are stored. JSON would turn NaN into null, which deletes the row.
    if (typeof (step.key ?? "") !== "string" || typeof (step.data ?? "") !== "string")
      checkJsonValues(step, `rows[${at}]`);
  }
  const data = Buffer.from(JSON.stringify(command));
  const { commandBytesMax, rowStepsMax } = STORAGE_LIMITS;
  if (data.length > commandBytesMax || command.rows.length > rowStepsMax) {
    throw new ReplicationError(
      "TOO_LARGE",
      `the transaction changes ${command.rows.length} rows and constraint entries, ${data.length} bytes in total; the limits are ${rowStepsMax} rows and ${commandBytesMax} bytes`,
      { hint: "split the write into several transactions" },
    );
  }
  return { type: CommandType.rows, data };
}

/** @throws ReplicationError `INVALID` | `TOO_LARGE` */
export function decodeRows(data: Buffer, level = LEVEL_NEWEST): RowCommand {
  const { rows, drop = [] } = toObject(data);
  if (!Array.isArray(rows)) throw invalid("rows must be a list");
  if (!Array.isArray(drop) || !drop.every(isKeyspaceName))
    throw invalid("drop must be a list of spaces");
  if (rows.length + drop.length > STORAGE_LIMITS.rowStepsMax)
    throw new ReplicationError(
      "TOO_LARGE",
      `rows holds more than ${STORAGE_LIMITS.rowStepsMax} steps`,
    );
  const changed = new Set<string>();
  for (const [at, step] of rows.entries()) checkStep(step, at, changed, level);
  return { rows, drop };
}

function checkStep(input: unknown, at: number, changed: Set<string>, level: number): void {
  const step = (input ?? {}) as Readonly<Record<string, unknown>>;
  if (!isKeyspaceName(step.space))
    throw invalid(`rows[${at}].space must be a name of small letters`);
  if (step.prefix !== undefined) {
    const areNumbers = [step.count, step.version].every(isSafeCount);
    if (typeof step.prefix === "string" && areNumbers) return;
    throw invalid(`rows[${at}] needs a text as prefix, and numbers as count and version`);
  }
  const { key, data } = step;
  if (typeof key !== "string" || Buffer.byteLength(key) > STORAGE_LIMITS.rowKeyBytesMax)
    throw invalid(`rows[${at}].key must be a text of up to ${STORAGE_LIMITS.rowKeyBytesMax} bytes`);
  if (step.if !== undefined && !isPrecondition(step.if))
    throw invalid(`rows[${at}].if must be {"version": number} or {"exists": true or false}`);
  if (data === undefined) return;
  if (data !== null && !isList(data))
    throw invalid(`rows[${at}].data must be the text of a list of texts, numbers and nulls`);
  const id = `${step.space}\0${key}`;
  if (changed.has(id)) throw invalid(`rows[${at}] changes a row a second time`);
  changed.add(id);
  if (step.space === INDEX_KEYSPACE && !isIndexDeclaration(key, data, level))
    throw invalid(`rows[${at}] is no look-up`);
  if (step.space === NOTIFICATION_KEYSPACE && parseNotification(data) === undefined)
    throw invalid(`rows[${at}].data must be the text of a list: channel, payload, process id`);
}

/**
 * Whether `data` is a JSON array of strings, numbers and nulls. SQLite extracts indexed columns
 * from `data`, so malformed JSON would fail the write and stop the node.
 */
function isList(data: unknown): data is string {
  if (typeof data !== "string") return false;
  try {
    const list: unknown = JSON.parse(data);
    return Array.isArray(list) && list.every((item) => item === null || SCALARS.has(typeof item));
  } catch {
    return false;
  }
}

const SCALARS = new Set(["string", "number"]);

function isIndexDeclaration(key: string, data: string | null, level: number): boolean {
  if (!isKeyspaceName(key) || data === null) return isKeyspaceName(key);
  const { space, items = [] } = parseIndexDeclaration(data) ?? {};
  const hasCollation = items.some(({ ignoresTrailingSpaces }) => ignoresTrailingSpaces);
  return isKeyspaceName(space) && (!hasCollation || isFeatureEnabled("exactNumerics", level));
}

function isPrecondition(value: unknown): value is Precondition {
  const { version, exists } = Object(value) as { readonly [name: string]: unknown };
  return isSafeCount(version) || typeof exists === "boolean";
}
