import { useMemo, useState } from "preact/hooks";
import { type Api, problemOf } from "../api/client.js";
import { readRows } from "../api/query.js";
import { useSession } from "../app/session.js";
import { count, number } from "../ui/format.js";
import { entitiesIn, type Subgraph } from "../values/entities.js";
import { GraphCanvas, type Selection } from "./graph-canvas.js";
import { type Expansion, Inspector } from "./inspector.js";
import { Layout, type PlacedNode } from "./layout.js";

/** Fewer than the layout holds, which leaves capacity for expanding nodes. */
const INITIAL_NODES_MAX = 300;
const EXPAND_EDGES_MAX = 50;

const DEGREE = "MATCH (n) WHERE elementId(n) = $id RETURN COUNT { (n)--() }";
const NEIGHBOURS = `MATCH (n) WHERE elementId(n) = $id
MATCH (n)-[r]-(m) WHERE NOT elementId(r) IN $drawn
RETURN r, m LIMIT ${EXPAND_EDGES_MAX}`;

/** Draws the next relationships of a node. @returns how many it has in all */
async function expand(api: Api, layout: Layout, node: PlacedNode): Promise<number> {
  const { id } = node;
  const drawn = layout.edgesOf(id).map((edge) => edge.id);
  const [degree, rows] = await Promise.all([
    readRows<[number]>(api, DEGREE, { id }),
    readRows(api, NEIGHBOURS, { id, drawn }),
  ]);
  layout.add(entitiesIn(rows), node);
  return degree[0]?.[0] ?? 0;
}

/** Stays mounted while it is hidden, so that a look at the table does not undo the expansions. */
export function GraphPanel({
  initial,
  isHidden,
}: {
  readonly initial: Subgraph;
  readonly isHidden: boolean;
}) {
  const { api } = useSession();
  const layout = useMemo(() => {
    const created = new Layout();
    created.add({ ...initial, nodes: initial.nodes.slice(0, INITIAL_NODES_MAX) });
    return created;
  }, [initial]);
  const [selected, setSelected] = useState<Selection>();
  const [expansions, setExpansions] = useState<ReadonlyMap<Selection, Expansion>>(new Map());
  const onExpand = async (node: PlacedNode) => {
    setSelected(node);
    const last = expansions.get(node);
    if (last?.isLoading) return;
    const record = (expansion: Expansion) =>
      setExpansions((old) => new Map(old).set(node, expansion));
    record({ degree: last?.degree, isLoading: true });
    record(
      await expand(api, layout, node).then(
        (degree) => ({ degree }),
        (error: unknown) => ({ problem: problemOf(error) }),
      ),
    );
  };
  const actions = { layout, onSelect: setSelected, onExpand };
  return (
    <div class="graph" hidden={isHidden}>
      <div class="stage">
        <GraphCanvas {...actions} selected={selected} />
        {selected && (
          <Inspector {...actions} selected={selected} expansion={expansions.get(selected)} />
        )}
      </div>
      <Totals layout={layout} initial={initial} />
    </div>
  );
}

function Totals({ layout, initial }: { readonly layout: Layout; readonly initial: Subgraph }) {
  const nodes = initial.nodes.filter(({ id }) => !layout.nodes.has(id)).length;
  const edges = initial.edges.filter(({ id }) => !layout.edges.has(id)).length;
  const omitted = [
    nodes > 0 && count(nodes, "node"),
    edges > 0 && count(edges, "relationship"),
  ].filter(Boolean);
  return (
    <footer>
      <span role="status">
        {count(layout.nodes.size, "node")} · {count(layout.edges.size, "relationship")}
        {omitted.length > 0 && (
          <span class="omitted"> · not drawn: {omitted.join(" and ")} of the result</span>
        )}
      </span>
      <span class="grow" />
      <span class="keys">
        Click a node, or press Enter on it, to add up to {number(EXPAND_EDGES_MAX)} relationships
      </span>
    </footer>
  );
}
