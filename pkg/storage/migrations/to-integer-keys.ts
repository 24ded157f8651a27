import { COMPRESSED_BYTES_MIN, compressBytes } from "../sqlite/compressed-text.ts";
import type { Connection } from "../sqlite/connection.ts";
import { GRAPH_TABLES } from "../sqlite/graph/graph-model.ts";
import { defineLinkChecksum, endKey } from "../sqlite/graph/link-checksum.ts";
import { PACKED_CHARS_MIN, storedProperties } from "../sqlite/graph/stored-properties.ts";
import { type Token, type TokenKind, writeToken } from "../sqlite/graph/tokens.ts";
import { INTEGER_KEY_LAYOUT } from "../sqlite/layout-versions.ts";
import type { Conversion } from "./copy-tables.ts";

const compressed = (column: string): string =>
  `iif(octet_length(${column}) < ${COMPRESSED_BYTES_MIN}, ${column}, compress(CAST(${column} AS BLOB)))`;

const PACKED = `iif(octet_length(properties) < ${PACKED_CHARS_MIN}, properties,
  coalesce(pack(properties), properties))`;

/** Null keeps the stored bytes, which in a corrupt record may not survive decoding as UTF-8. */
function packed(properties: unknown): Buffer | null {
  const stored = typeof properties === "string" ? storedProperties(properties) : null;
  return Buffer.isBuffer(stored) ? stored : null;
}

/** Converts a graph store to the current layout. An entity's rowid becomes its key. */
export const toIntegerKeys: Conversion = {
  layout: INTEGER_KEY_LAYOUT,
  tables: GRAPH_TABLES,
  omitted: [],
  sizeFactor: 1,
  fill(connection, copy) {
    const tokens = defineTokens(connection);
    defineLinkChecksum(connection);
    connection.function("pack", packed);
    connection.function("compress", compressBytes as never);
    copy(
      "nodes",
      `SELECT rowid, id, labels, ${PACKED}, version, hash FROM original.nodes WHERE progress()`,
    );
    copy(
      "node_labels",
      `SELECT use_token('label', l.label), n.key, n.id
       FROM original.node_labels l CROSS JOIN main.nodes n ON n.id = l.node_id WHERE progress()`,
    );
    // The OFFSET prevents flattening, which would evaluate the keys again for the checksum.
    copy(
      "edges",
      `SELECT key, source, token, target, link_checksum(key, source, token, target),
              id, from_id, to_id, type, ${PACKED}, version, hash
       FROM (SELECT rowid AS key, ${endKey("from_id")} AS source, use_token('type', type) AS token,
                    ${endKey("to_id")} AS target, *
             FROM original.edges WHERE progress() LIMIT -1 OFFSET 0)`,
    );
    copy("indexes", "SELECT * FROM original.indexes WHERE progress()");
    copy(
      "index_entries",
      `SELECT e.*, n.key
       FROM original.index_entries e CROSS JOIN main.nodes n ON n.id = e.node_id WHERE progress()`,
    );
    copy(
      "applied",
      `SELECT last_index, first_index, requests, ${compressed("results")}, ${compressed("effects")}
       FROM original.applied WHERE progress()`,
    );
    for (const token of tokens.values()) writeToken(connection, token);
  },
};

/** Defines `use_token(kind, name)`, which counts one use of a name and returns its key. */
function defineTokens(connection: Connection): ReadonlyMap<string, Token> {
  const tokens = new Map<string, Token>();
  connection.function("use_token", (kind: TokenKind, name: unknown) => {
    const id = `${kind} ${name}`;
    const token = tokens.get(id) ?? { key: tokens.size + 1, kind, name: String(name), count: 0 };
    tokens.set(id, token);
    token.count += 1;
    return token.key;
  });
  return tokens;
}
