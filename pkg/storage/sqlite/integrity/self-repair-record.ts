import { hash } from "node:crypto";
import { canonicalText } from "../../canonical.ts";
import type { GraphEdge, GraphNode } from "../../graph/graph.ts";
import { BIT_SEARCH_BYTES_MAX, correctBitFlip, differsInOneBit } from "../../integrity/bit-flip.ts";
import { isValidRow, nextRow } from "../applied-rows.ts";
import type { Connection } from "../connection.ts";
import { isPacked, propertiesText, storedProperties } from "../graph/stored-properties.ts";
import { keyspaceTable, listKeyspaces } from "../tables/table-rows.ts";

/**
 * Describes the SQLite table that stores one kind of record, and how to recompute a record's hash.
 * The hash covers the prefix `head`, then the columns and the version, separated by NUL. This must
 * match how the hash is computed when the record is written.
 */
interface RecordLayout {
  readonly table: string;
  readonly head: string;
  /** SQL expression for the id part of the record key. */
  readonly id: string;
  readonly columns: readonly string[];
  /** The number of `columns`, counted from the first, that are also stored in an index. */
  readonly indexed: number;
  /** Offset at which the id starts in the record key. Default: 2, after a prefix such as `n:`. */
  readonly named?: number;
}

const LAYOUTS: Readonly<Record<string, RecordLayout>> = {
  n: { table: "nodes", head: "n\0", id: "id", columns: ["id", "labels", "properties"], indexed: 1 },
  e: {
    table: "edges",
    head: "e\0",
    id: "id",
    columns: ["id", "from_id", "to_id", "type", "properties"],
    indexed: 1,
  },
  i: {
    table: "indexes",
    head: "i\0",
    id: "(label || char(0) || property)",
    columns: ["label", "property"],
    indexed: 2,
  },
  r: { table: "region_things", head: "r:", id: "key", columns: ["key", "text"], indexed: 1 },
  s: { table: "region_notes", head: "s:", id: "id", columns: ["id", "text"], indexed: 1 },
};

/** Number of bits in a record's version (a log index) in which to search for a flipped bit. */
const VERSION_BITS = 53;

/** Each keyspace has its own SQLite table. */
function rowLayout(connection: Connection, key: string): RecordLayout | undefined {
  const end = key.indexOf("\0");
  const space = key.slice(2, end);
  if (!listKeyspaces(connection).includes(space)) return undefined;
  const columns = ["key", "data"];
  const head = `t\0${space}\0`;
  return { table: keyspaceTable(space), head, id: "key", columns, indexed: 2, named: end + 1 };
}

interface RawRow {
  readonly rowid: number;
  readonly version: number;
  readonly hash: number;
  /** Raw column bytes, because corrupt text may not be valid UTF-8. */
  readonly parts: readonly Buffer[];
}

/**
 * Repairs one corrupt record without contacting other nodes, by correcting a flipped bit or by
 * recovering the record from the change stream. A repair is written only if the record's hash
 * confirms it.
 * @returns false if the record is left unchanged
 */
export function selfRepairRecord(connection: Connection, key: string): boolean {
  const layout = key.startsWith("t:") ? rowLayout(connection, key) : LAYOUTS[key[0] as string];
  if (layout === undefined) return false;
  const { table, id, columns, indexed } = layout;
  const raw = columns.map((column) => `CAST(${column} AS BLOB)`).join(", ");
  // Bypass the index, which may still hold the record's id from before the corruption.
  const rows = connection
    .prepare(`SELECT rowid, version, hash, ${raw} FROM ${table} NOT INDEXED WHERE +${id} = ?`)
    .raw()
    .all(key.slice(layout.named ?? 2)) as [number, number, number, ...Buffer[]][];
  return rows.some(([rowid, version, storedHash, ...parts]) => {
    // In a corrupt file, a page of another table may appear here, so check the column types.
    if (!Number.isSafeInteger(version) || !Number.isSafeInteger(storedHash)) return false;
    if (!parts.every(Buffer.isBuffer)) return false;
    const before = parts.slice(0, indexed).map((part) => part.toString("hex"));
    const corrected = correctedRow(connection, layout, { rowid, version, hash: storedHash, parts });
    if (corrected === undefined) return false;
    const isKeyChanged = before.some((part, at) => part !== corrected.parts[at]?.toString("hex"));
    // The index still holds the key from before the corruption, so restoring that key in the row
    // would add a duplicate entry. Rebuild the index first.
    if (isKeyChanged) connection.exec(`REINDEX ${table}`);
    const set = columns.map((column) => `${column} = ?`).join(", ");
    const values = corrected.parts.map((part, at) =>
      columns[at] === "properties" ? storedProperties(propertiesText(part)) : part.toString("utf8"),
    );
    connection
      .prepare(`UPDATE ${table} SET ${set}, version = ?, hash = ? WHERE rowid = ?`)
      .run(...values, corrected.version, corrected.hash, rowid);
    return true;
  });
}

function correctedRow(
  connection: Connection,
  layout: RecordLayout,
  row: RawRow,
): RawRow | undefined {
  const now = hashOf(layout, row);
  if (now === row.hash) return undefined;
  if (differsInOneBit(now, row.hash)) return { ...row, hash: now };
  for (let bit = 0; bit < VERSION_BITS; bit += 1) {
    const version = Number(BigInt(row.version) ^ (1n << BigInt(bit)));
    if (hashOf(layout, { ...row, version }) === row.hash) return { ...row, version };
  }
  for (const [at, part] of row.parts.entries()) {
    if (hashedBytes(layout, part, at).length > BIT_SEARCH_BYTES_MAX) continue;
    if (correctBitFlip(part, () => hashOf(layout, row) === row.hash)) return row;
  }
  return recoverFromEffects(connection, layout, row);
}

/** The bytes of a column as the hash covers them. */
function hashedBytes({ columns }: RecordLayout, part: Buffer, at: number): Buffer {
  return columns[at] === "properties" && isPacked(part) ? Buffer.from(propertiesText(part)) : part;
}

function hashOf(
  layout: RecordLayout,
  { parts, version }: Pick<RawRow, "parts" | "version">,
): number {
  const joined = parts.flatMap((part, at) => [hashedBytes(layout, part, at), ZERO]);
  const bytes = Buffer.concat([Buffer.from(layout.head), ...joined, Buffer.from(String(version))]);
  return Number.parseInt(hash("sha1", bytes, "hex").slice(0, 12), 16);
}

const ZERO = Buffer.alloc(1);

/** Recovers an entity from the effect of its last write, if that is still retained. */
function recoverFromEffects(
  connection: Connection,
  layout: RecordLayout,
  row: RawRow,
): RawRow | undefined {
  if (layout.table !== "nodes" && layout.table !== "edges") return undefined;
  const applied = nextRow(connection, row.version - 1);
  if (applied === undefined || !isValidRow(applied)) return undefined;
  const commands: readonly (readonly EffectLike[])[] = JSON.parse(applied.effects);
  for (const effect of commands.flat()) {
    const parts = columnsOf(effect);
    if (parts === undefined || parts.length !== layout.columns.length) continue;
    const candidate = { ...row, parts: parts.map((part) => Buffer.from(part)) };
    if (hashOf(layout, candidate) === row.hash) return candidate;
  }
  return undefined;
}

interface EffectLike {
  readonly node?: GraphNode;
  readonly edge?: GraphEdge;
}

function columnsOf({ node, edge }: EffectLike): readonly string[] | undefined {
  if (node) return [node.id, JSON.stringify(node.labels), canonicalText(node.properties)];
  return edge && [edge.id, edge.from, edge.to, edge.type, canonicalText(edge.properties)];
}
