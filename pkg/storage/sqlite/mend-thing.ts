import { hash } from "node:crypto";
import type { JsonValue } from "../../base/index.js";
import { canonicalText } from "../canonical.js";
import type { GraphEdge, GraphNode } from "../graph/graph.js";
import { edgeRecord, nodeRecord } from "../graph/records.js";
import { findOneBit, isOneBitOff } from "../integrity/one-bit.js";
import type { Connection } from "./connection.js";
import { isSoundRow, nextRow } from "./sqlite-rows.js";
import { spacesOf, tableOfSpace } from "./table-rows.js";

/**
 * Where things of a kind are, and how their hash is made: the head, then the columns and the version,
 * with a zero byte between each two. See `graph/records.ts` and `regions/region-store.ts`.
 */
interface Place {
  readonly table: string;
  readonly head: string;
  /** What the key names, as SQL. */
  readonly id: string;
  readonly columns: readonly string[];
  /** How many of the columns, from the first, an index of the table is made of. */
  readonly indexed: number;
  /** Where that begins in the key of a thing; missing: behind its kind. */
  readonly named?: number;
}

const PLACES: Readonly<Record<string, Place>> = {
  n: { table: "nodes", head: "n\0", id: "id", columns: ["id", "labels", "properties"], indexed: 1 },
  e: {
    table: "edges",
    head: "e\0",
    id: "id",
    columns: ["id", "from_id", "to_id", "type", "properties"],
    indexed: 3,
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

/** Versions are below 2^53. */
const VERSION_BITS = 53;

/** Rows of SQL tables: each space has a table of its own. */
function placeOfRow(connection: Connection, key: string): Place | undefined {
  const end = key.indexOf("\0");
  const space = key.slice(2, end);
  if (!spacesOf(connection).includes(space)) return undefined;
  const columns = ["key", "data"];
  const head = `t\0${space}\0`;
  return { table: tableOfSpace(space), head, id: "key", columns, indexed: 2, named: end + 1 };
}

interface RawRow {
  readonly rowid: number;
  readonly version: number;
  readonly hash: number;
  /** The columns' bytes: damaged text need not be text. */
  readonly parts: readonly Buffer[];
}

/**
 * Puts one thing right, if its hash then fits.
 * @returns false: it stays as it is
 */
export function mendThing(connection: Connection, key: string): boolean {
  const place = key.startsWith("t:") ? placeOfRow(connection, key) : PLACES[key[0] as string];
  if (place === undefined) return false;
  const { table, id, columns, indexed } = place;
  const raw = columns.map((column) => `CAST(${column} AS BLOB)`).join(", ");
  // Not by the index: it may know the thing by the name that it had.
  const rows = connection
    .prepare(`SELECT rowid, version, hash, ${raw} FROM ${table} NOT INDEXED WHERE +${id} = ?`)
    .raw()
    .all(key.slice(place.named ?? 2)) as [number, number, number, ...Buffer[]][];
  return rows.some(([rowid, version, kept, ...parts]) => {
    // A row of another table may stand here.
    if (!Number.isSafeInteger(version) || !Number.isSafeInteger(kept)) return false;
    if (!parts.every(Buffer.isBuffer)) return false;
    const before = parts.slice(0, indexed).map((part) => part.toString("hex"));
    const right = rightRow(connection, place, { rowid, version, hash: kept, parts });
    if (right === undefined) return false;
    const isMoved = before.some((part, at) => part !== right.parts[at]?.toString("hex"));
    // The index knows it by its right name already, and would have two of it.
    if (isMoved) connection.exec(`REINDEX ${table}`);
    const set = columns.map((column) => `${column} = ?`).join(", ");
    const texts = right.parts.map((part) => part.toString("utf8"));
    connection
      .prepare(`UPDATE ${table} SET ${set}, version = ?, hash = ? WHERE rowid = ?`)
      .run(...texts, right.version, right.hash, rowid);
    return true;
  });
}

function rightRow(connection: Connection, place: Place, row: RawRow): RawRow | undefined {
  const now = hashOf(place, row);
  if (now === row.hash) return undefined;
  if (isOneBitOff(now, row.hash)) return { ...row, hash: now };
  for (let bit = 0; bit < VERSION_BITS; bit += 1) {
    const version = Number(BigInt(row.version) ^ (1n << BigInt(bit)));
    if (hashOf(place, { ...row, version }) === row.hash) return { ...row, version };
  }
  for (const part of row.parts) {
    if (findOneBit(part, () => hashOf(place, row) === row.hash)) return row;
  }
  return remembered(connection, place, row);
}

function hashOf({ head }: Place, { parts, version }: Pick<RawRow, "parts" | "version">): number {
  const joined = parts.flatMap((part) => [part, ZERO]);
  const bytes = Buffer.concat([Buffer.from(head), ...joined, Buffer.from(String(version))]);
  return Number.parseInt(hash("sha1", bytes, "hex").slice(0, 12), 16);
}

const ZERO = Buffer.alloc(1);

/** As the command that wrote it last left it, while that is kept for the change stream. */
function remembered(connection: Connection, place: Place, row: RawRow): RawRow | undefined {
  if (place.table !== "nodes" && place.table !== "edges") return undefined;
  const applied = nextRow(connection, row.version - 1);
  if (applied === undefined || !isSoundRow(applied)) return undefined;
  const commands: readonly (readonly EffectLike[])[] = JSON.parse(applied.effects);
  for (const { node, edge } of commands.flat()) {
    const parts = node === undefined ? edgeParts(edge) : nodeParts(node);
    if (parts === undefined || parts.length !== place.columns.length) continue;
    const then = { ...row, parts: parts.map((part) => Buffer.from(part)) };
    if (hashOf(place, then) === row.hash) return then;
  }
  return undefined;
}

interface EffectLike {
  readonly node?: GraphNode;
  readonly edge?: GraphEdge;
}

function nodeParts({ id, labels, properties, version }: GraphNode): readonly string[] {
  const text = canonicalText(properties as JsonValue);
  const record = nodeRecord(id, JSON.stringify(labels), text, version);
  return [record.id, record.labels, record.properties];
}

function edgeParts(edge: GraphEdge | undefined): readonly string[] | undefined {
  if (edge === undefined) return undefined;
  const properties = canonicalText(edge.properties as JsonValue);
  const { id, from, to, type } = edgeRecord({ ...edge, properties });
  return [id, from, to, type, properties];
}
