/** Describes what keeping one version of a conflict will store. */
import { relatedConflicts } from "../../pkg/base/related-conflicts.ts";
import type { Json, JsonMap } from "../api/types.ts";
import { literal } from "../values/literal.ts";
import { type Conflict, isReport, propertyOf, type Write } from "./conflict.ts";

type Decision = readonly [conflict: Conflict, kept: Write];

const isAboutExistence = ({ kind }: Conflict): boolean =>
  kind === "update_delete" || kind === "edge_end";

/**
 * @param listed - the open conflicts
 * @param isExplicit - whether a resolution ends only its own conflict
 */
export function effectsOf(
  conflict: Conflict,
  write: Write,
  listed: readonly Conflict[],
  isExplicit: boolean,
): readonly string[] {
  const { key, field, kind, superseded } = conflict;
  const subject = key.startsWith("n:") ? "The node, with its relationships," : "It";
  if (isAboutExistence(conflict) && write.value === undefined) return [`${subject} is deleted`];
  const own = listed.filter((one) => one.key === key);
  const written = kind === "edge_end" ? `n:${field.slice("end:".length)}` : key;
  const isAlone = isExplicit || own.some((one) => one.superseded);
  const covered = listed.filter((one) => one.key === written && !isAlone);
  const related = relatedConflicts(conflict, write.origin, covered);
  if (!isAboutExistence(conflict)) return [[conflict, write] as const, ...related].map(fieldEffect);
  if (superseded && write === conflict.winner)
    return [`${subject} is kept, with its later changes`];
  // A field whose own conflict stays open keeps the value of that conflict's winner.
  const undecided = own.filter(
    (one) =>
      !(superseded || one.superseded || isAboutExistence(one) || isReport(one)) &&
      !related.some(([other]) => other === one),
  );
  const decisions = [
    ...undecided.map((one): Decision => [one, one.winner]),
    ...related.filter(([one]) => one.key === key),
  ];
  return [
    `${subject} is kept: ${entityText(key, decisions.reduce(withField, write.value as JsonMap))}`,
    ...undecided.map((one) => `The conflict of ${nameOf(one)} stays open`),
    ...(kind === "edge_end" ? ["Its deleted nodes are restored, with their relationships"] : []),
    ...related.filter(([one]) => one.key !== key || isReport(one)).map(fieldEffect),
  ];
}

const nameOf = (conflict: Conflict): string => propertyOf(conflict) ?? conflict.field;

function fieldEffect([conflict, { value }]: Decision): string {
  if (isReport(conflict)) return `${conflict.field}: marked as reviewed; nothing is undone`;
  return `${nameOf(conflict)}: ${value === undefined ? "(removed)" : literal(value, Infinity)}`;
}

function withField(entity: JsonMap, [{ field }, { value }]: Decision): JsonMap {
  const [, kind, name = ""] = /^(property|label):(.*)/s.exec(field) ?? [];
  if (kind === "label") {
    const others = (entity.labels as readonly string[]).filter((label) => label !== name);
    return { ...entity, labels: value === true ? [...others, name].sort() : others };
  }
  if (kind === undefined) return field === "shape" ? { ...entity, shape: value! } : entity;
  const properties = Object.entries({ ...(entity.properties as JsonMap), [name]: value });
  const present = properties.filter(([, one]) => one !== undefined);
  return { ...entity, properties: Object.fromEntries(present) as JsonMap };
}

/** In Cypher's notation. An index or constraint has only its definition. */
function entityText(key: string, { labels, properties, shape }: JsonMap): string {
  const content = { labels, properties, type: Object(shape).type } as Json;
  if (key.startsWith("n:")) return literal({ $node: content }, Infinity);
  return literal(key.startsWith("e:") ? { $edge: content } : (shape ?? null), Infinity);
}
