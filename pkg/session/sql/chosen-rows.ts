import { type Cell, SqlError } from "../../sql/index.js";
import type { Locked } from "./written-rows.js";

export interface ChosenRow {
  readonly space: string;
  readonly key: string;
  readonly isShared: boolean;
  /** It waits for others who have locked it. */
  readonly isPatient: boolean;
}

/** Rows that the statement at hand locks by FOR UPDATE and the like, and those that it leaves out. */
export class ChosenRows {
  #rows = new Map<string, ChosenRow>();
  #busy: ReadonlySet<string> = new Set();
  #isWriting = false;

  /** @param busy - rows that others have locked */
  begin(busy: readonly string[]): void {
    this.#isWriting = true;
    this.#rows = new Map();
    this.#busy = new Set(busy);
  }

  end(): void {
    this.#isWriting = false;
  }

  get rows(): readonly ChosenRow[] {
    return [...this.#rows.values()];
  }

  /** By the names of locks. */
  locked(isPatient: boolean): Locked {
    const all = [...this.#rows].filter(([, row]) => row.isPatient === isPatient);
    const names = (areShared: boolean) =>
      all.filter(([, { isShared }]) => isShared === areShared).map(([name]) => name);
    return { keys: names(false), shared: names(true) };
  }

  /** What statements call. */
  readonly functions = [
    {
      name: "_is_free",
      isDeterministic: false,
      call: (space: Cell, key: Cell) => (this.#busy.has(`${space}\0${key}`) ? 0n : 1n),
    },
    {
      name: "_lock",
      isDeterministic: false,
      call: (space: Cell, key: Cell, isShared: Cell, wait: Cell) => {
        if (!this.#isWriting)
          throw new SqlError("0A000", "FOR UPDATE in a cursor, a view or COPY: not supported", {
            hint: "use it in a SELECT",
          });
        // Of an outer join there may be none.
        if (typeof key !== "string" || typeof space !== "string") return 1n;
        const row = { space, key, isShared: isShared === 1n, isPatient: wait === "wait" };
        this.#rows.set(`${space}\0${key}`, row);
        return 1n;
      },
    },
  ];
}
