import type { HistoryConflict } from "../api/types.js";
import type { NodeState } from "../app/use-node.js";
import { capitalize, count, number } from "../ui/format.js";
import { Notice } from "../ui/states.js";

function conflictText({ peer, relation, common_index }: HistoryConflict): string {
  return relation === "foreign"
    ? `${peer} holds a foreign history`
    : `${peer} forked after entry ${number(common_index)}`;
}

/** History conflicts, divergence, protections that wait for an upgrade, and this node's set-aside data. */
export function HistoryNotices({ node: { own, status } }: { readonly node: NodeState }) {
  const conflicts = [own, status].flatMap(({ history }) => history?.conflicts ?? []);
  const inactive = own.history?.inactive ?? [];
  const { items = 0, blocked = null } = own.set_aside ?? {};
  return (
    <>
      {conflicts.length > 0 && (
        <Notice tone="bad">
          <strong>{`History conflict: ${[...new Set(conflicts.map(conflictText))].join("; ")}`}</strong>
          <p>
            Both sides keep their data and exchange none. Run <code>nornicctl rejoin</code> on
            either side to see what each would lose.
          </p>
        </Notice>
      )}
      {own.divergence && (
        <Notice tone="bad">
          <strong>{`The replicas have diverged: ${own.divergence.nodes.join(", ")}`}</strong>
          <p>
            Name the replica to keep with <code>nornicctl verify --keep ID</code>. The others set
            their data aside and copy it.
          </p>
        </Notice>
      )}
      {blocked !== null && <Notice tone="bad">{capitalize(blocked)}</Notice>}
      {inactive.length > 0 && (
        <Notice tone="warn">
          Not active until <code>nornicctl upgrade finish</code>: {inactive.join("; ")}.
        </Notice>
      )}
      {items > 0 && (
        <Notice tone="info">
          {`${own.node_id} keeps ${count(items, "item")} of replaced data: `}
          <code>nornicctl set-aside list</code>
        </Notice>
      )}
    </>
  );
}
