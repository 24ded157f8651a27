/** Point reads: statements whose program has no loop and calls no function, and so cannot run long. */

import { type Connection, type Statement, selectColumn } from "../../file/connection.ts";
import type { PackedResult } from "../../format/command.ts";
import { PooledReader } from "../../session/reader-pool.ts";
import type { ResultRoom } from "../../session/result-room.ts";
import type { StatementInfo } from "../../sql/classify.ts";
import type { SqlParams } from "../../values.ts";
import type { Session } from "../../writer/executor.ts";

/** None of these advances a cursor, calls a subroutine, or builds a string. */
const POINT_OPCODES = new Set(
  `Init Transaction Goto Halt Noop Explain OpenRead ResultRow
   Variable Integer Int64 Real String8 Null Affinity RealAffinity MustBeInt
   SeekRowid SeekGE SeekLE IdxGT IdxLT DeferredSeek IdxRowid Rowid Column NullRow IfNullRow
   Eq Ne Lt Le Gt Ge If IfNot IfPos IsNull NotNull DecrJumpZero OffsetLimit`.split(/\s+/),
);
/** A row is copied before its size is known, so a program must not multiply a large value. */
const CURSORS_MAX = 6;
const COPIES_MAX = 2;
const CACHE_KIB = 2_000;
const SCHEMA_VERSION = "SELECT schema_version FROM pragma_schema_version, sqlite_schema LIMIT 1";

interface Instruction {
  readonly opcode: string;
  readonly p1: number;
  readonly p2: number;
}

/** @returns the version of the schema in which the statement is a point read; undefined if it is none */
export function pointReadVersion(
  connection: Connection,
  sql: string,
  params: SqlParams,
): number | undefined {
  // Read first: after a concurrent change of the schema, the result is then obsolete, not wrong.
  const [version] = selectColumn<number>(connection, SCHEMA_VERSION);
  // A partial index may serve the given values, but not others.
  const nulls = Array.isArray(params)
    ? params.map(() => null)
    : Object.fromEntries(Object.keys(params).map((name) => [name, null]));
  try {
    const program = connection.prepare(`EXPLAIN ${sql}`).all(nulls) as Instruction[];
    return isPointRead(program) ? version : undefined;
  } catch {
    // The statement has succeeded, but a table may have been dropped since.
    return undefined;
  }
}

function isPointRead(program: readonly Instruction[]): boolean {
  const copies = new Map<string, number>();
  let cursors = 0;
  for (const { opcode, p1, p2 } of program) {
    if (!POINT_OPCODES.has(opcode)) return false;
    if (opcode === "OpenRead") cursors += 1;
    if (opcode !== "Column" && opcode !== "Variable") continue;
    const source = opcode === "Column" ? `${p1}.${p2}` : `?${p1}`;
    copies.set(source, (copies.get(source) ?? 0) + 1);
  }
  return cursors <= CURSORS_MAX && [...copies.values()].every((count) => count <= COPIES_MAX);
}

/** Runs point reads in the calling thread. */
export class PointReader {
  readonly #reader: PooledReader;
  #control: Record<"begin" | "schemaVersion" | "end", Statement> | undefined;

  constructor(file: string) {
    this.#reader = new PooledReader(file);
  }

  /** @returns undefined if the schema is not at `version` */
  read(
    version: number,
    info: StatementInfo,
    params: SqlParams,
    session: Session,
    room: ResultRoom | undefined,
  ): PackedResult | undefined {
    const reader = this.#reader;
    reader.sizeCache(CACHE_KIB);
    const { connection } = reader;
    this.#control ??= {
      begin: connection.prepare("BEGIN"),
      schemaVersion: connection.prepare("PRAGMA schema_version").pluck(),
      end: connection.prepare("COMMIT"),
    };
    const { begin, schemaVersion, end } = this.#control;
    begin.run();
    try {
      return schemaVersion.get() === version
        ? reader.read(info, params, session, room, version)
        : undefined;
    } finally {
      if (connection.inTransaction) end.run();
    }
  }

  close(): void {
    this.#reader.connection.close();
  }
}
