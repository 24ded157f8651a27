/**
 * Derives the ids of the entities that a MERGE creates from its pattern, so that writers without a
 * common lock create the same entities. Members of different versions must agree on these texts.
 */

import type { EntityKind } from "../../../storage/keyed-graph.ts";
import {
  fromStored,
  normalizeNumbers,
  storedText,
  toStored,
  type Value,
  type ValueMap,
} from "../../../storage/values/index.ts";
import type { ExecutionState } from "./state.ts";

export interface NodeContent {
  readonly labels: readonly string[];
  readonly properties: ValueMap;
}

export interface EdgeContent {
  readonly type: string;
  readonly from: string;
  readonly to: string;
  readonly properties: ValueMap;
  readonly isUndirected: boolean;
}

export type Content = NodeContent | EdgeContent;

/** Salts below this are tried in order. */
const LINEAR_SALTS = 8;

/** Stands for the id of the pattern's entity at this position. No real id has a control character. */
export const placeholderId = (position: number): string => `\0${position}`;

/**
 * Returns for each new entity of a pattern a text that identifies the pattern, its bound nodes and the
 * entity's place in it. The texts do not depend on the end from which the path is written.
 * @param contents - relationships refer to new nodes by `placeholderId`
 */
export function describePattern(contents: readonly Content[]): readonly string[] {
  const nodes = contents
    .flatMap((one, at) => ("labels" in one ? { at, text: canonicalText(one) } : []))
    .sort((a, b) => Number(a.text > b.text) - Number(a.text < b.text));
  const ranks = new Map(nodes.map(({ at }, rank) => [placeholderId(at), placeholderId(rank)]));
  const ranked = (id: string): string => ranks.get(id) ?? id;
  const edges = contents.flatMap((one) =>
    "labels" in one ? [] : canonicalText({ ...one, from: ranked(one.from), to: ranked(one.to) }),
  );
  const pattern = [...nodes.map(({ text }) => text), ...edges.sort()].join();
  return contents.map((_, at) => pattern + JSON.stringify(ranks.get(placeholderId(at)) ?? ""));
}

/**
 * @param place - from `describePattern`; undefined if the entity is described by itself
 * @returns undefined if ids are not derived
 */
export function mergedId(
  content: Content,
  place: string | undefined,
  { context, writeSet }: ExecutionState,
): string | undefined {
  const { mergedId: derive } = context;
  if (derive === undefined) return undefined;
  const kind: EntityKind = "labels" in content ? "node" : "edge";
  const description = (place ?? "") + canonicalText(content);
  const probe = (salt: number): string | undefined => {
    const id = derive(kind, description, salt);
    return id === undefined || writeSet.isTaken(kind, id) ? undefined : id;
  };
  return findFree(probe);
}

/** An exponential search, because a pattern that is merged and deleted n times has used n salts. */
function findFree(probe: (salt: number) => string | undefined): string {
  let taken = -1;
  let free = 0;
  let id = probe(free);
  while (id === undefined) {
    taken = free;
    free = free < LINEAR_SALTS ? free + 1 : free * 2;
    id = probe(free);
  }
  while (free - taken > 1) {
    const middle = Math.floor((taken + free) / 2);
    const found = probe(middle);
    if (found === undefined) taken = middle;
    else free = middle;
    id = found ?? id;
  }
  return id;
}

function headOf(content: Content): readonly Value[] {
  if ("labels" in content) return [[...new Set(content.labels)].sort()];
  const { type, from, to, isUndirected } = content;
  return isUndirected && to < from ? [type, to, from] : [type, from, to];
}

/** Equal for any order of labels and any spelling of a number. */
function canonicalText(content: Content): string {
  return storedText([
    ...headOf(content),
    fromStored(normalizeNumbers(toStored(content.properties))),
  ]);
}
