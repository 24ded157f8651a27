import type { MemberSource } from "../../cache/cached-vectors.ts";
import { corruptionError, guardRead } from "../../integrity/corruption.ts";
import type { Key } from "../../keyed-graph.ts";
import type { Prepare } from "../connection.ts";
import { linkChecksum } from "./link-checksum.ts";

const NEXT_NODE = "SELECT min(node) FROM node_labels WHERE label = ? AND node >= ?";
const NODES =
  "SELECT node FROM node_labels WHERE label = ? AND node >= ? AND node < ? ORDER BY node";
const NEXT_EDGE = "SELECT min(key) FROM edges WHERE key >= ?";
const EDGES = `SELECT key, source, token, target, link FROM edges NOT INDEXED
  WHERE key >= ? AND key < ? ORDER BY key`;

export function labelMembers(prepare: Prepare, labelKey: (label: string) => number): MemberSource {
  return {
    next: (label, from) =>
      guardRead(
        () => (prepare(NEXT_NODE).pluck().get(labelKey(label), from) as Key | null) ?? undefined,
      ),
    between: (label, from, to) =>
      guardRead(() =>
        within(prepare(NODES).pluck().all(labelKey(label), from, to) as Key[], from, to),
      ),
  };
}

export function typeMembers(prepare: Prepare, typeKey: (type: string) => number): MemberSource {
  return {
    next: (_, from) =>
      guardRead(() => (prepare(NEXT_EDGE).pluck().get(from) as Key | null) ?? undefined),
    between: (type, from, to) =>
      guardRead(() => {
        const wanted = typeKey(type);
        const rows = prepare(EDGES).raw().all(from, to) as [Key, Key, number, Key, number][];
        const keys = rows.flatMap(([edge, source, token, target, link]) => {
          if (linkChecksum(edge, source, token, target) !== link)
            throw corruptionError("a relationship");
          return token === wanted ? edge : [];
        });
        return within(keys, from, to);
      }),
  };
}

/** Swapped pages of a corrupt file could return other keys. */
function within(keys: readonly Key[], from: Key, to: Key): readonly Key[] {
  if (keys.every((key, at) => key > (keys[at - 1] ?? from - 1) && key < to)) return keys;
  throw corruptionError("the key order of the graph");
}
