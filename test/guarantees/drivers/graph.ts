import path from "node:path";
import type { Graph, PlainNode, ReplicatorHandle } from "../../../pkg/api/index.ts";
import { encodeCanonicalOperations as encode } from "../../../pkg/api/storage.ts";
import { GRAPH_KIND } from "../../../pkg/database/wiring/graph-kind.ts";
import type { Page } from "../../../pkg/storage/graph/graph.ts";
import { SingleThreadStorage } from "../../../pkg/storage/sqlite/single-storage.ts";
import { type Content, type Driver, deleteRow, stallApply } from "./driver.ts";

interface Query {
  readonly limit: number;
  readonly cursor: string | undefined;
}

async function readPages(find: (query: Query) => Promise<Page<PlainNode>>): Promise<Content> {
  const nodes: PlainNode[] = [];
  let cursor: string | undefined;
  do {
    const page = await find({ limit: 1_000, cursor });
    nodes.push(...page.items);
    cursor = page.cursor;
  } while (cursor !== undefined);
  return Object.fromEntries(nodes.map(({ id, properties }) => [id, String(properties.value)]));
}

const corrupt = (_: unknown, dataDir: string, key: string): Promise<void> =>
  deleteRow(path.join(dataDir, "graph.db"), "DELETE FROM nodes WHERE id = ?", key);

export const graph: Driver<Graph> = {
  name: "graph",
  kind: GRAPH_KIND,
  duplicateCode: "VERSION_MISMATCH",
  open: (library, source, options) => library.openGraph(source, options),
  async put(writer, key, value, options) {
    const response = await writer.put(key, { properties: { value } }, options);
    return { receipt: response.receipt, response };
  },
  insert: (node, key, value, options) =>
    node.put(key, { properties: { value }, if: { exists: false } }, options),
  remove: (node, key) => node.delete(key),
  read: (node, options) => readPages((query) => node.find(query, options)),
  checksItself: true,
  corrupt,
  stall: async (_, dataDir) =>
    stallApply(SingleThreadStorage.prototype, (store) => path.dirname(store.path) === dataDir),
};

/** The graph without its front ends. */
export const replicator: Driver<ReplicatorHandle> = {
  name: "replicator",
  kind: GRAPH_KIND,
  duplicateCode: "VERSION_MISMATCH",
  open: (library, source, options) => library.openReplicator(source, options),
  async put(writer, id, value, options) {
    const command = encode([{ op: "put_node", id, properties: { value } }]);
    const receipt = await (writer.replicator ?? writer).apply(command, options);
    return { receipt, response: receipt };
  },
  insert(node, id, value, options) {
    const command = encode([{ op: "put_node", id, properties: { value }, if: { exists: false } }]);
    return node.replicator.apply(command, options);
  },
  remove: (node, id) => node.replicator.apply(encode([{ op: "delete_node", id }])),
  async read(node, options) {
    const position = await node.replicator.read(options);
    return readPages((query) => node.storage.findNodes(query, position));
  },
  checksItself: true,
  corrupt,
  stall: async (node) => stallApply(node.storage),
};
