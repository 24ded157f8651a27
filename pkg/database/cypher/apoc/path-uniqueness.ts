/** The `uniqueness` of a path expander: where a node or relationship may not be visited twice. */

import type { Key } from "../../../storage/keyed-graph.ts";
import { badArgument } from "./config.ts";
import type { Link } from "./graph-access.ts";

/** The path by which a node was reached. */
export interface Branch extends Link {
  readonly parent: Branch | undefined;
  readonly depth: number;
}

/** How many entities the scope RECENT remembers, as in Neo4j. */
const RECENT_MAX = 10_000;

/**
 * Returns a test that admits a branch, and records its visit.
 * @param onGrowth - called for each entity that has to be remembered
 */
export function uniquenessRule(name: string, onGrowth: () => void): (branch: Branch) => boolean {
  if (name.toUpperCase() === "NONE") return () => true;
  const [, entity, scope] =
    /^(NODE|RELATIONSHIP)_(PATH|GLOBAL|LEVEL|RECENT)$/.exec(name.toUpperCase()) ?? [];
  if (scope === undefined)
    throw badArgument(
      `uniqueness cannot be ${name}: use NONE, or NODE_ or RELATIONSHIP_ followed by PATH, GLOBAL, LEVEL or RECENT`,
    );
  const field = entity === "NODE" ? "end" : "edge";
  const levels: Set<Key>[] = [];
  return (branch) => {
    const key = branch[field];
    if (field === "edge" && branch.depth === 0) return true;
    if (scope === "PATH") {
      for (let above = branch.parent; above !== undefined; above = above.parent)
        if (above[field] === key) return false;
      return true;
    }
    const level = scope === "LEVEL" ? branch.depth : 0;
    levels[level] ??= new Set();
    const visited = levels[level];
    const isNew = !(scope === "RECENT" ? visited.delete(key) : visited.has(key));
    visited.add(key);
    if (scope === "RECENT" && visited.size > RECENT_MAX)
      visited.delete(visited.values().next().value as Key);
    else if (isNew) onGrowth();
    return isNew;
  };
}
