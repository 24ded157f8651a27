import { invariant } from "../../../base/index.ts";
import type { RowStep, UncommittedRow } from "../../../storage/index.ts";
import { keyspaceKey, rowKey } from "../../txn/coordinator/row-footprint.ts";
import { INLINE_LIMITS } from "../inline/limits.ts";
import { fits } from "../inline/size.ts";
import { SQL_LIMITS } from "./limits.ts";
import type { BufferedWrites } from "./protocol.ts";

const sizeOf = ({ rows, guards, drop }: BufferedWrites): number =>
  rows.length + guards.length + drop.length;

/** Whether a statement's writes are small enough to be copied to its session. */
export const isBufferable = (writes: BufferedWrites): boolean =>
  sizeOf(writes) <= SQL_LIMITS.bufferedStepsMax &&
  writes.rows.reduce((sum, { data }) => sum + (data?.length ?? 0), 0) <=
    SQL_LIMITS.bufferedCharsMax;

/** The session's copy of a small write set, from which COMMIT needs no call to the worker. */
export class WriteBuffer {
  /** The writes of each statement; undefined where only the worker has them. */
  readonly #statements: (BufferedWrites | undefined)[] = [];
  #size = 0;

  /** The number of statements that have written; a mark for `truncate`. */
  get length(): number {
    return this.#statements.length;
  }

  /** @param writes - undefined if they were too large to copy */
  add(writes: BufferedWrites | undefined): void {
    const size = writes === undefined ? Infinity : sizeOf(writes);
    if (size === 0) return;
    this.#size += size;
    this.#statements.push(this.#size <= SQL_LIMITS.bufferedStepsMax ? writes : undefined);
  }

  /** Whether the buffer can be the only holder of these writes too. */
  hasRoomFor(writes: BufferedWrites): boolean {
    return (
      this.#size + sizeOf(writes) <= SQL_LIMITS.bufferedStepsMax &&
      fits([this.#statements, writes], INLINE_LIMITS.stateCharsMax)
    );
  }

  /** The writes of the statements between two marks. The copy must be complete. */
  slice(from = 0, to = this.length): BufferedWrites[] {
    return this.#statements.slice(from, to).map((writes) => {
      invariant(writes !== undefined, "a transaction that is not pinned has all its writes");
      return writes;
    });
  }

  /** Whether a write changes one of these validation keys. The copy must be complete. */
  intersects(keys: ReadonlySet<string>): boolean {
    return this.slice().some(({ rows }) =>
      rows.some(({ space, key }) => keys.has(rowKey(space, key)) || keys.has(keyspaceKey(space))),
    );
  }

  truncate(length: number): void {
    this.#statements.length = length;
  }

  /** The net effect of all statements, or undefined if the copy is incomplete. */
  merged(): BufferedWrites | undefined {
    const rows = new Map<string, UncommittedRow>();
    const guards = new Map<string, RowStep>();
    const drop = new Set<string>();
    for (const writes of this.#statements) {
      if (writes === undefined) return undefined;
      for (const row of writes.rows) {
        const id = rowKey(row.space, row.key);
        rows.set(id, { ...row, version: rows.get(id)?.version ?? row.version });
      }
      for (const guard of writes.guards) guards.set(JSON.stringify(guard), guard);
      for (const space of writes.drop) drop.add(space);
    }
    return { rows: [...rows.values()], guards: [...guards.values()], drop: [...drop] };
  }
}
