import { useMemo, useState } from "preact/hooks";
import { type Api, problemOf } from "../api/client.ts";
import { readRows } from "../api/query.ts";
import { useSession } from "../app/session.ts";
import { count, number } from "../ui/format.ts";
import { Failure } from "../ui/states.tsx";
import { entitiesIn, type Subgraph } from "../values/entities.ts";
import { GraphCanvas, type Selection } from "./graph-canvas.tsx";
import { type Expansion, Inspector } from "./inspector.tsx";
import { Layout, type PlacedNode } from "./layout.ts";
import { useGraphPreferences } from "./preferences.ts";
import { type Connections, useConnections } from "./use-connections.ts";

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

interface PanelProps {
  readonly initial: Subgraph;
  readonly bookmark: string | undefined;
  /** False in an uncommitted transaction, whose relationships another query would not see. */
  readonly isCommitted: boolean;
  readonly isHidden: boolean;
}

/** Stays mounted while it is hidden, so that a look at the table does not undo the expansions. */
export function GraphPanel({ initial, bookmark, isCommitted, isHidden }: PanelProps) {
  const { api } = useSession();
  const { captions, chooseCaption, connects, setConnects } = useGraphPreferences();
  const layout = useMemo(() => {
    const created = new Layout();
    created.add({ ...initial, nodes: initial.nodes.slice(0, INITIAL_NODES_MAX) });
    return created;
  }, [initial, connects]);
  const connections = useConnections(api, layout, bookmark, connects && isCommitted);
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
  const actions = { layout, captions, onCaption: chooseCaption, onSelect: setSelected, onExpand };
  const onConnect = (event: Event) => {
    setSelected(undefined);
    setConnects((event.currentTarget as HTMLInputElement).checked);
  };
  return (
    <div class="graph" hidden={isHidden}>
      {connections?.problem && (
        <Failure
          problem={{
            ...connections.problem,
            title: "The relationships among the nodes could not be read",
          }}
        />
      )}
      <div class="stage">
        <GraphCanvas {...actions} selected={selected} />
        {selected && (
          <Inspector {...actions} selected={selected} expansion={expansions.get(selected)} />
        )}
      </div>
      <footer>
        <Totals layout={layout} initial={initial} connections={connections} />
        {connects && isCommitted && connections === undefined && <span class="spinner" />}
        <span class="grow" />
        <span class="keys">Click a node to add up to {number(EXPAND_EDGES_MAX)} relationships</span>
        {isCommitted && (
          <label class="check" title="Also draw the relationships among the nodes of the result">
            <input type="checkbox" checked={connects} onChange={onConnect} />
            Connect nodes
          </label>
        )}
      </footer>
    </div>
  );
}

interface TotalsProps {
  readonly layout: Layout;
  readonly initial: Subgraph;
  readonly connections: Connections | undefined;
}

function Totals({ layout, initial, connections }: TotalsProps) {
  const nodes = initial.nodes.filter(({ id }) => !layout.nodes.has(id)).length;
  const edges = initial.edges.filter(({ id }) => !layout.edges.has(id)).length;
  const omitted = [
    nodes > 0 && count(nodes, "node"),
    edges > 0 && count(edges, "relationship"),
  ].filter(Boolean);
  return (
    <span role="status">
      {count(layout.nodes.size, "node")} · {count(layout.edges.size, "relationship")}
      {!!connections?.added && ` (${number(connections.added)} not in the result)`}
      {omitted.length > 0 && (
        <span class="omitted"> · not drawn: {omitted.join(" and ")} of the result</span>
      )}
      {connections?.isTruncated && (
        <span class="omitted"> · more relationships connect these nodes</span>
      )}
    </span>
  );
}
