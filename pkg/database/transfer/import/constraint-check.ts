import type { JsonValue } from "../../../base/index.ts";
import { sh } from "../../../base/shell.ts";
import { valueKey } from "../../../storage/canonical.ts";
import { hasValue } from "../../../storage/index/definitions.ts";
import { plainName, storedName } from "../../../storage/values/stored.ts";
import { shown } from "../errors.ts";
import type { KeySet } from "../key-set.ts";
import { cypherName } from "../quoting.ts";
import { covers } from "./entity-key.ts";
import type { KeyedRecord } from "./existing-entities.ts";
import { type EntityKind, NO_ID } from "./graph-input.ts";
import type { ImportRun } from "./import-run.ts";

interface Constraint {
  readonly name: string;
  readonly kind: EntityKind;
  readonly label: string;
  /** Stored names. */
  readonly properties: readonly string[];
  readonly isUnique: boolean;
  readonly isRequired: boolean;
}

export async function readConstraints(run: ImportRun): Promise<readonly Constraint[]> {
  const rows = await run.query(
    "SHOW CONSTRAINTS YIELD name, type, entityType, labelsOrTypes, properties",
  );
  return (rows as readonly (readonly [string, string, string, string[], string[]])[]).map(
    ([name, type, entity, labels, properties]) => ({
      name,
      kind: entity === "NODE" ? "node" : "relationship",
      label: labels[0] ?? "",
      properties: properties.map(storedName),
      isUnique: /UNIQUENESS|KEY/.test(type),
      isRequired: /EXISTENCE|KEY/.test(type),
    }),
  );
}

export interface ConstraintContext {
  readonly run: ImportRun;
  readonly keys: KeySet;
  /** The key space of the constraint's values. */
  readonly space: number;
  readonly searchesStore: boolean;
  readonly reject: (record: KeyedRecord, reason: string) => void;
}

/** Finds the violations that the node would otherwise report in the middle of the import. */
export async function checkConstraint(
  constraint: Constraint,
  records: readonly KeyedRecord[],
  { run, keys, space, searchesStore, reject }: ConstraintContext,
): Promise<void> {
  const { name, properties, label } = constraint;
  const violates = `violates the constraint ${shown(name)}`;
  const candidates: { readonly record: KeyedRecord; readonly values: JsonValue[] }[] = [];
  for (const record of records) {
    if (!covers(constraint, record.put)) continue;
    const own = record.put.properties ?? {};
    const missing = properties.find((property) => !hasValue(own, property));
    if (missing !== undefined && constraint.isRequired)
      reject(record, `${violates}: ${shown(plainName(missing))} has no value`);
    if (missing !== undefined || !constraint.isUnique) continue;
    const values = properties.map((property) => own[property] as JsonValue);
    if (!keys.add(space, valueKey(values)))
      reject(record, `${violates}: an earlier row has the same value`);
    // An entity without an id cannot be distinguished from its copy of an interrupted import.
    else if (searchesStore && record.put.id !== NO_ID) candidates.push({ record, values });
  }
  if (candidates.length === 0) return;
  const map = properties.map((one, at) => `${cypherName(plainName(one))}: row[${at + 1}]`);
  const filter = `e:${cypherName(label)} {${map.join(", ")}}`;
  const pattern = constraint.kind === "node" ? `(${filter})` : `()-[${filter}]->()`;
  const rows = candidates.map(({ values }, at) => [at, ...values]);
  const text = `UNWIND $rows AS row MATCH ${pattern} RETURN row[0], elementId(e)`;
  for (const [at, id] of await run.query(text, { rows })) {
    const { record } = candidates[at as number] as (typeof candidates)[number];
    if (id !== record.put.id)
      reject(
        record,
        `${violates}: ${constraint.kind} ${shown(id as string)} has the same value; ${sh`--key ${label}:${properties.map(plainName).join()}`} matches it`,
      );
  }
}
