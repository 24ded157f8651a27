import type { Operation, Properties, WriteIntent } from "../../../storage/index.ts";
import { storedName, storedText, toStored, type ValueMap } from "../../../storage/values/index.ts";
import type { EdgeEntry, Entries, NodeEntry } from "../../cypher/index.ts";

type Entry = NodeEntry | EdgeEntry;

/** Adds to an operation what the transaction wrote beyond its net change. Needs format level 8. */
export function withIntent(operation: Operation, { nodes, edges }: Entries): Operation {
  switch (operation.op) {
    case "put_node":
    case "put_edge":
    case "patch_node":
    case "patch_edge":
    case "touch_node":
    case "touch_edge": {
      const entry = (operation.op.endsWith("_node") ? nodes : edges).get(operation.id);
      // No other region can write an entity from CREATE before it has received it.
      if (entry === undefined || (entry.base ?? entry.origin) === undefined) return operation;
      const intent = intentOf(entry, ("properties" in operation && operation.properties) || {});
      const isNeeded = entry.origin !== undefined || Object.values(intent).some(Boolean);
      return isNeeded ? { ...operation, intent } : operation;
    }
    case "delete_node":
    case "delete_edge": {
      const joint = (operation.op === "delete_node" ? nodes : edges).get(operation.id)?.joint;
      return joint ? { ...operation, intent: { joint } } : operation;
    }
    default:
      return operation;
  }
}

function intentOf(entry: Entry, sent: Properties): WriteIntent {
  const { origin, incremented } = entry;
  const assigned: string[] = [];
  const computed: string[] = [];
  const increments: NonNullable<WriteIntent["increments"]>[number][] = [];
  for (const key of entry.patch.keys()) {
    const name = storedName(key);
    if (incremented?.has(key)) {
      const initial = origin?.initial.get(key) ?? null;
      increments.push(initial === null ? [name] : [name, toStored(initial)]);
      continue;
    }
    if (!Object.hasOwn(sent, name)) assigned.push(name);
    if (
      origin?.pattern.has(key)
        ? differ(origin.pattern, entry.patch, key)
        : origin?.computed.has(key)
    )
      computed.push(name);
  }
  const tested = entry.tested && nonEmpty(testedOf(entry));
  return {
    assigned: nonEmpty(assigned),
    labels: "labels" in entry && entry.labels.size > 0 ? [...entry.labels.keys()] : undefined,
    increments: nonEmpty(increments),
    computed: nonEmpty(computed),
    replaces: entry.isReplaced,
    undirected: origin?.isUndirected || undefined,
    onCreate: origin?.onCreate,
    once: origin?.once,
    ...(tested && { tested }),
  };
}

/** An assigned property needs no entry, because its version is guarded. */
function testedOf({ tested = [], incremented = new Set() }: Entry): readonly string[] {
  const counters = [...incremented].filter((key) => tested.includes(`property:${key}`));
  return [
    ...tested.filter((field) => field.startsWith("label:")),
    ...counters.map((key) => `property:${storedName(key)}`),
  ];
}

function differ(one: ValueMap, other: ValueMap, key: string): boolean {
  return storedText(one.get(key) ?? null) !== storedText(other.get(key) ?? null);
}

function nonEmpty<T>(items: readonly T[]): readonly T[] | undefined {
  return items.length === 0 ? undefined : items;
}
