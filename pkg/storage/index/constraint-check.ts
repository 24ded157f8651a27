import type { Refusal } from "../../replication/command-envelope.ts";
import { isFeatureEnabled } from "../apply/format-level.ts";
import { SLICE_STEPS, type Slices } from "../apply/slices.ts";
import { type IndexRecord, indexId } from "../graph/records.ts";
import type { Change, GraphView, WriteSet } from "../graph/write-set.ts";
import { definitionOf, isConstraint } from "./definitions.ts";
import {
  changesUnder,
  type EntityRecord,
  evaluate,
  type Membership,
  membershipOf,
  scanCovered,
} from "./membership.ts";
import type { SchemaDefinition } from "./schema-definition.ts";
import { duplicateMessage, missingMessage, wrongTypeMessage } from "./violation-messages.ts";

/**
 * Checks the write set against all constraints, including those that the command creates. From
 * format level 3 on, a write to an entity that already violates a constraint may leave that
 * violation in place. Only a merge between regions can cause such a violation.
 * @returns a refusal for the first violation, or undefined
 */
export function* findConstraintViolation(
  writeSet: WriteSet,
  level: number,
): Slices<Refusal | undefined> {
  let steps = 0;
  const dropped = [...writeSet.indexes.values()].filter(({ after }) => after === undefined);
  const droppedIds = new Set(dropped.map(({ before }) => before && indexId(before)));
  for (const index of inCheckOrder(writeSet.base.definitions(), level)) {
    if (droppedIds.has(indexId(index))) continue;
    const check = new ConstraintCheck(index, writeSet.base, writeSet, level);
    for (const { before, after } of check.changes.values()) {
      const message = after && after !== before ? check.violation(after, before) : undefined;
      if (message !== undefined) return violated(message);
      if (++steps % SLICE_STEPS === 0) yield;
    }
  }
  for (const { before, after } of writeSet.indexes.values()) {
    if (before !== undefined || after === undefined || !isConstraint(after)) continue;
    const message = checkAll(after, writeSet, level);
    if (message !== undefined) return violated(message);
  }
  return undefined;
}

const violated = (message: string): Refusal => ({ code: "CONSTRAINT_VIOLATED", message });

/**
 * The order in which a store lists its definitions depends on its history of restarts and repairs.
 * Sorting makes all replicas name the same constraint if a command violates several.
 */
function inCheckOrder(definitions: readonly IndexRecord[], level: number): readonly IndexRecord[] {
  const constraints = definitions.filter(isConstraint);
  if (!isFeatureEnabled("extendedSchema", level)) return constraints;
  return constraints.sort((a, b) => (definitionOf(a).name < definitionOf(b).name ? -1 : 1));
}

/** Validates a new constraint against all existing entities. */
function checkAll(index: IndexRecord, writeSet: WriteSet, level: number): string | undefined {
  const check = new ConstraintCheck(index, undefined, writeSet, level);
  const { changes } = check;
  if (changes.size === 0 && writeSet.base.isProvenByIndex(index)) return undefined;
  for (const { after } of changes.values()) {
    const message = after && check.violation(after);
    if (message !== undefined) return message;
  }
  for (const record of scanCovered(definitionOf(index), writeSet.base)) {
    const message = changes.has(record.id) ? undefined : check.violation(record);
    if (message !== undefined) return message;
  }
  return undefined;
}

class ConstraintCheck {
  /** The command's changes to the kind of entity that the constraint applies to. */
  readonly changes: ReadonlyMap<string, Change<EntityRecord>>;
  readonly #definition: SchemaDefinition;
  readonly #index: IndexRecord;
  /** Undefined for a new constraint, whose index does not exist yet. */
  readonly #indexedStore: GraphView | undefined;
  readonly #keepsViolations: boolean;
  readonly #matchesWholeLabels: boolean;
  /**
   * For each unique key: the last entity checked that has the key, and whether the command newly
   * assigned the key to any checked entity.
   */
  readonly #seen = new Map<string, { readonly id: string; readonly isNew: boolean }>();

  constructor(
    index: IndexRecord,
    indexedStore: GraphView | undefined,
    writeSet: WriteSet,
    level: number,
  ) {
    this.#keepsViolations = isFeatureEnabled("existingViolations", level);
    this.#matchesWholeLabels = isFeatureEnabled("wholeLabels", level);
    this.#definition = definitionOf(index);
    this.#index = index;
    this.#indexedStore = indexedStore;
    this.changes = changesUnder(this.#definition, writeSet);
  }

  /**
   * @param before - the entity before the command
   * @returns the message if the entity violates the constraint
   */
  violation(record: EntityRecord, before?: EntityRecord): string | undefined {
    const { id } = record;
    const is = this.#membershipOf(record);
    if (is === undefined) return undefined;
    const was = this.#keepsViolations ? membershipOf(this.#index, before) : undefined;
    const lost = is.missing.find((name) => !was?.missing.includes(name));
    if (lost !== undefined) return missingMessage(this.#definition, id, lost);
    if (is.wrongType !== undefined && was?.wrongType === undefined)
      return wrongTypeMessage(this.#definition, id, is.wrongType);
    const { key } = is;
    if (key === undefined) return undefined;
    const seen = this.#seen.get(key);
    const isNew = was?.key !== key || seen?.isNew === true;
    this.#seen.set(key, { id, isNew });
    const other = isNew ? (seen?.id ?? this.#findStoredDuplicate(key, id)) : undefined;
    if (other === undefined || other === id) return undefined;
    return duplicateMessage(this.#definition, [[other, id]]);
  }

  #membershipOf(record: EntityRecord): Membership | undefined {
    if (this.#matchesWholeLabels || "type" in record) return membershipOf(this.#index, record);
    const isCovered = record.labels.includes(JSON.stringify(this.#definition.label));
    return isCovered ? evaluate(this.#index, JSON.parse(record.properties)) : undefined;
  }

  /** Finds another entity with this key among those that the command does not modify. */
  #findStoredDuplicate(key: string, exceptId: string): string | undefined {
    const { changes } = this;
    const holders = this.#indexedStore?.idsWithKey(this.#index, key, changes.size + 1) ?? [];
    return holders.find((id) => id !== exceptId && !changes.has(id));
  }
}
