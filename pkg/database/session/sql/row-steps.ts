import type {
  RowCommand,
  RowOverlay,
  RowStep,
  UncommittedRow,
  UncommittedSteps,
} from "../../../storage/index.ts";
import { rowId } from "../../../storage/tables/row.ts";
import type { WriteSet } from "../../sql/index.ts";
import type { BufferedWrites } from "./protocol.ts";

/** The preconditions and dropped keyspaces of a write set. */
export function stepsOf({
  versionGuards,
  existenceGuards,
  rangeGuards,
  drop,
}: WriteSet): UncommittedSteps {
  const rows = versionGuards.map(
    ({ space, key, version }): RowStep => ({ space, key, if: { version } }),
  );
  const needed = existenceGuards.map((row): RowStep => ({ ...row, if: { exists: true } }));
  return { guards: [...rows, ...needed, ...rangeGuards], drop };
}

/** @returns undefined if nothing is left to be written */
export function commandOf({ rows, guards, drop }: BufferedWrites): RowCommand | undefined {
  const gone = new Set(drop);
  const changed = rows.filter(
    ({ space, data, version }) => !gone.has(space) && (data !== null || version > 0),
  );
  if (changed.length + drop.length === 0) return undefined;
  const steps = changed.map(
    ({ space, key, data, version }): RowStep => ({ space, key, data, if: { version } }),
  );
  return { rows: [...guards, ...steps], drop };
}

/** Adds version preconditions for the rows of `FOR UPDATE` and `FOR SHARE`. */
export function withChosen(
  changes: WriteSet,
  chosen: readonly Pick<UncommittedRow, "space" | "key">[],
  rows: Pick<RowOverlay, "row">,
): WriteSet {
  if (chosen.length === 0) return changes;
  const changed = new Set(changes.rows.map(rowId));
  const versionGuards = chosen
    .filter((row) => !changed.has(rowId(row)))
    .map(({ space, key }) => ({ space, key, version: rows.row(space, key).version }));
  return { ...changes, versionGuards: [...changes.versionGuards, ...versionGuards] };
}
