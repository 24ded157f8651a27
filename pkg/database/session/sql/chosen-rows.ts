import { type Cell, type functionLibrary, SqlError } from "../../sql/index.ts";
import { rowKey } from "../../txn/coordinator/row-footprint.ts";

export interface ChosenRow {
  readonly space: string;
  readonly key: string;
  readonly isShared: boolean;
  /** False for `NOWAIT` and `SKIP LOCKED`. */
  readonly waits: boolean;
}

/** The rows that one execution selects with `FOR UPDATE` or `FOR SHARE`. */
export class ChosenRows {
  readonly rows: ChosenRow[] = [];
  readonly #busy: ReadonlySet<string> | undefined;

  /** @param busy - the lock keys of rows that other transactions hold */
  constructor(busy: readonly string[] | undefined) {
    this.#busy = busy && new Set(busy);
  }

  isBusy(space: string, key: string): boolean {
    return this.#busy?.has(rowKey(space, key)) ?? false;
  }

  /** @throws SqlError `55P03` for a locked row under `NOWAIT` */
  add(row: ChosenRow): void {
    if (!row.waits && this.isBusy(row.space, row.key))
      throw new SqlError("55P03", "could not obtain lock on row");
    this.rows.push(row);
  }
}

/** The SQLite functions that a locking clause compiles to. */
export function rowLockFunctions(
  current: () => ChosenRows | undefined,
): ReturnType<typeof functionLibrary> {
  const isFree = (space: Cell, key: Cell): Cell =>
    current()?.isBusy(space as string, key as string) ? 0n : 1n;
  const lock = (space: Cell, key: Cell, isShared: Cell, wait: Cell): Cell => {
    const chosen = current();
    if (chosen === undefined)
      throw new SqlError("0A000", "FOR UPDATE in a cursor, a view or COPY: not supported", {
        hint: "use it in a SELECT",
      });
    // The nullable side of an outer join may have no row.
    if (typeof key === "string" && typeof space === "string")
      chosen.add({ space, key, isShared: isShared === 1n, waits: wait === "wait" });
    return 1n;
  };
  return [
    { name: "_is_free", isDeterministic: false, call: isFree },
    { name: "_lock", isDeterministic: false, call: lock },
  ];
}
