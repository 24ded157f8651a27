import { useEffect, useState } from "preact/hooks";
import { type Api, problemOf } from "../api/client.ts";
import { readRows } from "../api/query.ts";
import type { Problem } from "../api/types.ts";
import { entitiesIn } from "../values/entities.ts";
import { EDGES_MAX, type Layout } from "./layout.ts";

const AMONG = `MATCH (a) WHERE elementId(a) IN $ids
MATCH (a)-[r]->(b) WHERE elementId(b) IN $ids
RETURN r LIMIT ${EDGES_MAX + 1}`;

export interface Connections {
  readonly layout: Layout;
  /** The drawn relationships that the result does not contain. */
  readonly added: number;
  readonly isTruncated: boolean;
  readonly problem?: Problem;
}

/**
 * Adds the relationships among the nodes of a new layout.
 * @param bookmark - of the result, whose own writes must be visible
 * @returns undefined while they are loading, or if this is not enabled
 */
export function useConnections(
  api: Api,
  layout: Layout,
  bookmark: string | undefined,
  isEnabled: boolean,
): Connections | undefined {
  const [state, setState] = useState<Connections>();
  useEffect(() => {
    if (!isEnabled) return;
    let isCurrent = true;
    const load = async (): Promise<Connections> => {
      const rows = await readRows(api, AMONG, { ids: [...layout.nodes.keys()] }, bookmark);
      const { edges } = entitiesIn(rows);
      const before = layout.edges.size;
      layout.add({ nodes: [], edges });
      const added = layout.edges.size - before;
      if (added > 0) layout.restart();
      return { layout, added, isTruncated: edges.some(({ id }) => !layout.edges.has(id)) };
    };
    void load()
      .catch((error) => ({ layout, added: 0, isTruncated: false, problem: problemOf(error) }))
      .then((loaded) => isCurrent && setState(loaded));
    return () => {
      isCurrent = false;
    };
  }, [layout]);
  return state?.layout === layout ? state : undefined;
}
