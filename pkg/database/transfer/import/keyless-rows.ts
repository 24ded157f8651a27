/** Keeps a changed file whose rows have neither ids nor keys from being imported twice. */
import { sh } from "../../../base/shell.ts";
import { TransferError } from "../errors.ts";
import { KeyMap } from "../key-map.ts";
import { ALL, ENDPOINTS, keyText } from "./entity-key.ts";
import type { EntityMatcher } from "./entity-matcher.ts";
import { existingIds, type KeyedRecord } from "./existing-entities.ts";
import type { CheckedPass } from "./graph-check.ts";
import { inBatches, type Put } from "./graph-input.ts";
import type { ImportRun } from "./import-run.ts";

const labelOf = (put: Put): string => (put.op === "put_edge" ? put.type : (put.labels?.[0] ?? ""));

/**
 * An update matches each such row with one equal stored entity.
 * @throws TransferError `CONFLICT` if a row may be either new or stored, and no option decides it
 */
export async function matchKeylessRows(
  run: ImportRun,
  matcher: EntityMatcher,
  passes: readonly CheckedPass[],
): Promise<void> {
  const isUpdate = run.options.existing === "update";
  const counters = new KeyMap();
  async function* matches(
    pass: CheckedPass,
    properties: readonly string[],
  ): AsyncGenerator<readonly [KeyedRecord, string]> {
    run.beginPhase("checking", pass.input.size);
    for (const batch of inBatches(pass.records())) {
      const keyless = batch.filter(({ key, put }) => key === undefined && pass.isDerived(put.id));
      const written = await existingIds(
        run,
        pass.kind,
        keyless.map(({ put }) => put.id),
      );
      if (written.size > 0)
        run.warn(
          `${batch[0]?.file}: a file with the same rows was imported before; --append adds them again`,
        );
      const lookups = keyless
        .filter(({ put }) => !written.has(put.id))
        .map((record) => ({
          record,
          put: record.put,
          key: { label: labelOf(record.put), properties },
        }));
      await matcher.index.load(lookups);
      for (const { record, key, put } of lookups) {
        const id = claim(matcher, passes, counters, keyText(key, put) as string);
        if (id !== undefined) yield [record, id];
      }
      await run.advance(batch.length);
    }
  }
  try {
    for (const pass of passes)
      for await (const [record, id] of matches(
        pass,
        pass.kind === "node" ? [ALL] : [...ENDPOINTS, ALL],
      )) {
        if (!isUpdate)
          throw conflict(
            record,
            `equals a stored ${pass.kind}`,
            "--existing update to add only the new rows, ",
          );
        matcher.assign(record, id);
      }
    for (const pass of passes.filter(({ kind }) => kind === "relationship"))
      for await (const [record] of matches(pass, ENDPOINTS)) {
        if (isUpdate)
          throw conflict(
            record,
            "has the endpoints of a stored relationship with other values",
            "",
          );
        run.warn(
          `${record.file}: line ${record.line} adds a relationship between nodes that have one of its type; ${sh`--key ${labelOf(record.put)}:from,to`} updates that instead`,
        );
        break;
      }
  } finally {
    counters.close();
  }
}

/** Takes the next stored entity with this key that no record of the input accounts for. */
function claim(
  matcher: EntityMatcher,
  passes: readonly CheckedPass[],
  counters: KeyMap,
  text: string,
): string | undefined {
  if (matcher.index.find(text, 0) === undefined) return undefined;
  for (;;) {
    const [id] = matcher.index.find(text, counters.increment(text)) ?? [];
    if (id === undefined) return undefined;
    if (!passes.some((pass) => pass.isDerived(id)) && counters.increment(`id ${id}`) === 0)
      return id;
  }
}

function conflict(
  { file, line, put }: KeyedRecord,
  problem: string,
  remedy: string,
): TransferError {
  const key = `${labelOf(put) || "Label"}:${put.op === "put_edge" ? "from,to" : "COLUMN"}`;
  return new TransferError(
    "CONFLICT",
    `${file}: line ${line} ${problem}, and has no key that shows whether it is the same one`,
    `pass ${remedy}${sh`--key ${key}`} to update by that key, or --append to add all rows`,
  );
}
