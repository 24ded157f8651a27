import { limitedBy } from "../connection.ts";

const INCIDENT = `SELECT id FROM edges WHERE source = @node
  UNION ALL SELECT id FROM edges WHERE target = @node AND source <> @node`;

/**
 * Returns a subquery for the ids of up to `@limit` relationships of the node with the key `@node`.
 *
 * The adjacency indexes are not ordered by id, so choosing the lowest ids reads all relationships of
 * the node. The choice matters only if a size limit may shorten the list. Otherwise a caller that
 * receives `limit` relationships learns just that the node has too many.
 */
export function incidentIds(limit: number, charsMax: number): string {
  const order = limit === 1 || charsMax === Number.POSITIVE_INFINITY ? "" : "ORDER BY id";
  return `${INCIDENT} ${order} ${limitedBy("@limit")}`;
}
