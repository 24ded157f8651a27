/** `apoc.meta.nodeTypeProperties` and `relTypeProperties`: the properties of each combination of labels. */

import type { Key } from "../../../storage/keyed-graph.ts";
import { isList, type Value } from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import { ALL_RELATIONSHIPS } from "../executor/writes.ts";
import type { Procedure } from "../procedure.ts";
import { Config } from "./config.ts";
import { apocProcedure, type List, NO_ENTRIES, type Rows } from "./define.ts";
import { linksOf, nodesWith, OUTGOING, typeOf } from "./graph-access.ts";
import { FILTER_KEYS, type NameFilter, nameFilter } from "./meta-filter.ts";
import { sampleSize, sampleStride } from "./meta-survey.ts";
import { metaType } from "./meta-types.ts";
import { quoted } from "./nested-query.ts";

const JAVA_NAMES: Readonly<Record<string, string>> = { INTEGER: "Long", FLOAT: "Double" };

function javaType(value: Value): string {
  if (value instanceof Uint8Array) return "byte[]";
  if (isList(value)) return `${javaType(value[0] ?? "")}Array`;
  const name = metaType(value);
  return (
    JAVA_NAMES[name] ??
    name.replace(/(.)([^_]*)_?/g, (_, first, rest) => first + rest.toLowerCase())
  );
}

interface Profile {
  /** The leading columns of its rows. */
  readonly head: List;
  /** The labels, or the relationship type. */
  readonly names: readonly string[];
  readonly properties: Map<string, { readonly types: Set<string>; count: number }>;
  count: number;
}

/** APOC skips a node that has relationships, all of them of excluded types. */
function hasOnlyExcludedTypes(node: Key, { hasType }: NameFilter, run: ExecutionState): boolean {
  let hasAny = false;
  for (const { edge } of linksOf(run, node, ALL_RELATIONSHIPS)) {
    run.step();
    if (hasType(typeOf(run, edge))) return false;
    hasAny = true;
  }
  return hasAny;
}

/** Yields each sampled node once; null is a pause. */
function* sampledNodes(
  sample: number,
  filter: NameFilter,
  run: ExecutionState,
): Generator<Key | null> {
  const labels = run.writeSet.labels().filter(filter.hasLabel);
  for (const label of labels) {
    const stride = sampleStride(run, label, sample);
    const seen = new Map<string, number>();
    for (const node of nodesWith(run, label)) {
      if (run.isDue()) yield null;
      const own = run.graph.labels(node) ?? [];
      if (labels.find((one) => own.includes(one)) !== label) continue;
      // Counting by combination includes the first node of a rare one.
      const combination = JSON.stringify(own);
      const position = seen.get(combination) ?? 0;
      seen.set(combination, position + 1);
      if (position % stride === 0 && !hasOnlyExcludedTypes(node, filter, run)) yield node;
    }
  }
}

function* profileRows(kind: "node" | "edge", given: Value, run: ExecutionState): Rows {
  const config = new Config(given, [...FILTER_KEYS, "sample", "maxRels"]);
  const filter = nameFilter(config);
  const maxRels = config.limit("maxRels");
  const profiles = new Map<string, Profile>();
  const labelsOf = (node: Key): string[] => [...(run.graph.labels(node) ?? [])].sort();
  const observe = (key: Key, names: readonly string[], ...lists: List): void => {
    const head = [names.map((name) => `:${quoted(name)}`).join(""), ...lists];
    const id = JSON.stringify(head);
    const profile = profiles.get(id) ?? { head, names, properties: new Map(), count: 0 };
    profiles.set(id, profile);
    profile.count += 1;
    if (kind === "edge" && profile.count > maxRels) return;
    for (const [name, value] of run.graph.content(kind, key)?.properties ?? []) {
      const { types = new Set<string>(), count = 0 } = profile.properties.get(name) ?? {};
      profile.properties.set(name, { types: types.add(javaType(value)), count: count + 1 });
    }
  };
  for (const node of sampledNodes(sampleSize(config), filter, run)) {
    if (node === null) yield null;
    else if (kind === "node") observe(node, labelsOf(node), labelsOf(node));
    else {
      for (const { edge, end } of linksOf(run, node, OUTGOING)) {
        if (run.isDue()) yield null;
        const type = typeOf(run, edge);
        if (filter.hasType(type)) observe(edge, [type], labelsOf(node), labelsOf(end));
      }
    }
  }
  const required = (run.context.catalog?.constraints?.() ?? []).filter(
    ({ type, entityType }) =>
      /(EXISTENCE|KEY)$/.test(String(type)) && (entityType === "NODE") === (kind === "node"),
  );
  for (const { head, names, properties, count: total } of profiles.values()) {
    if (properties.size === 0) yield [...head, null, null, false, 0, total];
    for (const [name, { types, count }] of properties) {
      const isMandatory = required.some(
        (rule) =>
          (rule.properties as List).includes(name) &&
          names.some((one) => (rule.labelsOrTypes as List).includes(one)),
      );
      yield [...head, name, [...types].sort(), isMandatory, count, total];
    }
  }
}

const NAMES = "LIST<STRING>";
const COLUMNS = {
  propertyName: "STRING",
  propertyTypes: NAMES,
  mandatory: "BOOLEAN",
  propertyObservations: "INTEGER",
  totalObservations: "INTEGER",
};
const CONFIG = { config: ["MAP?", NO_ENTRIES] } as const;

export const META_PROPERTY_PROCEDURES: readonly Procedure[] = [
  apocProcedure(
    "meta.nodeTypeProperties",
    "The properties of each combination of labels, from a sample.",
    CONFIG,
    { nodeType: "STRING", nodeLabels: NAMES, ...COLUMNS },
    ({ config }, run) => profileRows("node", config, run),
  ),
  apocProcedure(
    "meta.relTypeProperties",
    "The properties of each relationship type, from a sample.",
    CONFIG,
    { relType: "STRING", sourceNodeLabels: NAMES, targetNodeLabels: NAMES, ...COLUMNS },
    ({ config }, run) => profileRows("edge", config, run),
  ),
];
