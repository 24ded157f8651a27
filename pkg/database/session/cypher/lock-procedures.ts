import { EdgeValue, NodeValue, typeName, type Value } from "../../../storage/values/index.ts";
import type { Procedure, ProcedureField, QueryContext } from "../../cypher/index.ts";

type Lock = (entity: NodeValue | EdgeValue, context: QueryContext) => void;

const NODES: ProcedureField = { name: "nodes", type: "LIST<NODE>" };
const RELATIONSHIPS: ProcedureField = { name: "rels", type: "LIST<RELATIONSHIP>" };

/** An empty write, so that version checks also stop writers that take no locks. */
const exclusive: Lock = ({ kind, id }, { writeSet }) => {
  const key = kind === "node" ? writeSet.findNode(id) : writeSet.findEdge(id);
  const entry =
    key === undefined
      ? undefined
      : kind === "node"
        ? writeSet.nodeEntry(key)
        : writeSet.edgeEntry(key);
  if (entry !== undefined) writeSet.patch(entry, new Map());
};

const shared: Lock = (entity, context) => context.lockShared?.(entity);

function locking(name: string, fields: readonly ProcedureField[], lock: Lock): Procedure {
  return {
    name: `apoc.lock.${name}`,
    description: `Holds ${lock === shared ? "shared" : "exclusive"} locks until the transaction ends.`,
    arguments: fields,
    columns: [],
    mode: "write",
    call: (lists, context) => {
      for (const entity of (lists as readonly (readonly Value[])[]).flat()) {
        if (entity instanceof NodeValue || entity instanceof EdgeValue) lock(entity, context);
        else if (entity !== null)
          throw new Error(`cannot lock a value of type ${typeName(entity)}`);
      }
      return [];
    },
  };
}

/** The explicit locks of Neo4j's APOC library. */
export const LOCK_PROCEDURES: readonly Procedure[] = [
  locking("nodes", [NODES], exclusive),
  locking("rels", [RELATIONSHIPS], exclusive),
  locking("all", [NODES, RELATIONSHIPS], exclusive),
  locking("read.nodes", [NODES], shared),
  locking("read.rels", [RELATIONSHIPS], shared),
];
