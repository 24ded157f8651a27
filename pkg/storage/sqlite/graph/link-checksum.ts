import type { Connection } from "../connection.ts";

const WORD = 2 ** 32;

/**
 * The checksum of a relationship's entry in the adjacency indexes. A traversal reads only these
 * indexes, so the record's hash cannot protect it. 23 bits take three bytes in SQLite.
 */
export function linkChecksum(edge: number, source: number, type: number, target: number): number {
  const sum = mix(mix(mix(mix(0x2f6b7c1d, edge), source), type), target);
  return (sum ^ (sum >>> 23)) & 0x7fffff;
}

/** Defines the SQL function `link_checksum`, with the arguments of `linkChecksum`. */
export function defineLinkChecksum(connection: Connection): void {
  connection.function("link_checksum", { deterministic: true }, linkChecksum);
}

/**
 * An SQL expression for the key of a relationship's end, given its id. It is 0, which no node has,
 * if corruption has removed the node.
 */
export const endKey = (id: string): string =>
  `coalesce((SELECT n.key FROM main.nodes n WHERE n.id = ${id}), 0)`;

function mix(sum: number, key: number): number {
  const product = Math.imul(sum ^ key ^ Math.imul(key / WORD, 0x85ebca6b), 0x9e3779b1);
  return product ^ (product >>> 15);
}
