import type { Change, EntityChange } from "./change.ts";
import type { Entity } from "./entity.ts";
import { isRetention } from "./intents.ts";
import {
  addVersion,
  dropObserved,
  EMPTY_REGISTER,
  type Register,
  setRun,
  type Version,
} from "./register.ts";
import type { RegionRules } from "./rules.ts";

type Registers = ReadonlyMap<string, Register>;

/**
 * Merges a local or remote change into the CRDT state of an entity. Concurrent changes commute,
 * because each removes only the field versions that its writer had observed.
 */
export function mergeEntity(
  entity: Entity,
  change: Change,
  written: EntityChange,
  rules: RegionRules,
): Entity {
  const start = written.fresh === true ? withoutObserved(entity, change, rules) : entity;
  const { shape } = written;
  return {
    key: entity.key,
    existence: written.keepsExistence
      ? entity.existence
      : assign(entity.existence, change, rules, written.detached ? null : written.existence),
    shape: shape === undefined ? start.shape : assign(start.shape, change, rules, shape),
    labels: mergeLabels(start.labels, change, written, rules),
    properties: mergeProperties(start.properties, change, written, rules),
    intents: mergeIntents(start.intents, change, written, rules),
  };
}

function mergeIntents(
  before: Registers | undefined,
  change: Change,
  written: EntityChange,
  rules: RegionRules,
): Registers | undefined {
  if (written.intents === undefined) return before?.size ? before : undefined;
  const intents = before === undefined ? new Map<string, Register>() : copyOf(before);
  for (const [name, value, isGuarded] of written.intents) {
    intents.set(name, assign(intents.get(name), change, rules, value, isGuarded));
  }
  return intents;
}

function mergeLabels(before: Registers, change: Change, written: EntityChange, rules: RegionRules) {
  if (written.labels.length === 0) return before;
  const labels = copyOf(before);
  for (const [label, present] of written.labels) {
    labels.set(
      label,
      assign(labels.get(label), change, rules, present, written.rankedLabels?.has(label)),
    );
  }
  return labels;
}

function mergeProperties(
  before: Registers,
  change: Change,
  written: EntityChange,
  rules: RegionRules,
) {
  if (written.properties.length === 0 && written.runs.length === 0) return before;
  const properties = copyOf(before);
  const { guarded } = written;
  for (const { name, value, contains } of written.properties) {
    const isGuarded = guarded === true || guarded?.has(name);
    properties.set(name, assign(properties.get(name), change, rules, value, isGuarded, contains));
  }
  for (const [name, run] of written.runs) {
    properties.set(name, setRun(properties.get(name) ?? EMPTY_REGISTER, run));
  }
  return properties;
}

function assign(
  register: Register | undefined,
  { origin, seq, ms, counter, seen }: Change,
  rules: RegionRules,
  value: Version["value"],
  guarded = false,
  contains?: Version["contains"],
): Register {
  const plain = guarded
    ? { origin, seq, ms, counter, value, guarded }
    : { origin, seq, ms, counter, value };
  const version = contains === undefined ? plain : { ...plain, contains };
  return addVersion(register ?? EMPTY_REGISTER, version, seen, rules);
}

/** A loop is faster than the `Map` copy constructor. */
function copyOf(registers: Registers): Map<string, Register> {
  const copy = new Map<string, Register>();
  for (const [name, register] of registers) copy.set(name, register);
  return copy;
}

/**
 * Returns the entity without the field versions that the writer had observed, so that a recreated
 * entity does not inherit its old fields. Its retained conflicts stay.
 */
function withoutObserved(entity: Entity, change: Change, rules: RegionRules): Entity {
  if (entity.existence.versions.length === 0) return entity;
  const drop = (register: Register) => dropObserved(register, change, change.seen, rules);
  return {
    ...entity,
    shape: drop(entity.shape),
    labels: pruneRegisters(entity.labels, drop),
    properties: pruneRegisters(entity.properties, drop),
    intents:
      entity.intents &&
      pruneRegisters(entity.intents, (one, name) => (isRetention(name) ? one : drop(one))),
  };
}

function pruneRegisters(
  registers: Registers,
  drop: (register: Register, name: string) => Register,
): Registers {
  const left = new Map<string, Register>();
  for (const [name, register] of registers) {
    const rest = drop(register, name);
    if (rest.versions.length > 0 || rest.runs !== undefined) left.set(name, rest);
  }
  return left;
}
