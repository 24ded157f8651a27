import type { Connection } from "../connection.ts";
import { defineLinkChecksum, endKey } from "../graph/link-checksum.ts";
import {
  isValidToken,
  labelKey,
  storedTokens,
  type Token,
  type TokenKind,
  typeKey,
  writeToken,
} from "../graph/tokens.ts";

/** Each node with each of its labels. A corrupt record may hold anything but a list of strings. */
const LABELS = `nodes n, json_each(iif(json_valid(n.labels), n.labels, '[]')) l WHERE l.type = 'text'`;

const NAMES_IN_USE: Readonly<Record<TokenKind, string>> = {
  label: `SELECT l.value FROM ${LABELS}`,
  type: "SELECT CAST(type AS TEXT) FROM edges",
};

/**
 * Derives the dictionary, the label entries and the adjacency columns from the records. Nodes,
 * relationships and tokens keep their keys. An open `SqliteStore` must be reloaded afterwards.
 */
export function rebuildKeys(connection: Connection): void {
  rebuildTokens(connection);
  defineLinkChecksum(connection);
  const derived = `${endKey("from_id")}, ${typeKey("CAST(type AS TEXT)")}, ${endKey("to_id")}`;
  const link = "link_checksum(key, source, token, target)";
  connection.exec(`
    DELETE FROM node_labels;
    INSERT OR IGNORE INTO node_labels SELECT ${labelKey("l.value")}, n.key, n.id FROM ${LABELS};
    UPDATE edges SET (source, token, target) = (${derived})
      WHERE (source, token, target) IS NOT (${derived});
    UPDATE edges SET link = ${link} WHERE link IS NOT ${link};
  `);
}

function rebuildTokens(connection: Connection): void {
  const stored = storedTokens(connection);
  let lastKey = stored.at(-1)?.key ?? 0;
  const tokens: Token[] = [];
  for (const kind of ["label", "type"] as const) {
    const counts = countNames(connection, kind);
    // A corrupt token keeps its key if the records confirm its name.
    const kept = stored.filter(
      (token) => token.kind === kind && (isValidToken(token) || counts.has(token.name)),
    );
    const keys = new Map(kept.map(({ name, key }) => [name, key]));
    for (const name of counts.keys()) if (!keys.has(name)) keys.set(name, ++lastKey);
    for (const [name, key] of keys) tokens.push({ key, kind, name, count: counts.get(name) ?? 0 });
  }
  connection.exec("DELETE FROM tokens");
  for (const token of tokens) writeToken(connection, token);
}

/** Counts in a map, because GROUP BY would sort all records in memory. */
function countNames(connection: Connection, kind: TokenKind): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const names = connection.prepare(NAMES_IN_USE[kind]).pluck().iterate() as Iterable<string>;
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1);
  return counts;
}
