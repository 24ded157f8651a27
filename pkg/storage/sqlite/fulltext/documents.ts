/** Which entities a full-text index covers, and which of their strings. */

import { ANALYZERS, type Analyzer, type DocumentTexts, textsOf } from "../../fulltext/index.ts";
import { verifyEdge, verifyNode } from "../../graph/records.ts";
import { definitionOf, isDefinition } from "../../index/definitions.ts";
import { analyzerOf } from "../../index/index-config.ts";
import type { EntityRecord } from "../../index/membership.ts";
import { labelsOf } from "../../index/schema-definition.ts";
import { isCorruption } from "../../integrity/corruption.ts";
import type { EntityKind } from "../../keyed-graph.ts";
import { limitedBy, type Prepare } from "../connection.ts";
import { PROPERTIES } from "../graph/stored-properties.ts";
import { labelKey } from "../graph/tokens.ts";

/** A row of the table `indexes`. */
export interface IndexRow {
  readonly id: number;
  readonly label: string;
  readonly property: string;
}

export interface FulltextDefinition {
  readonly id: number;
  readonly name: string;
  readonly entity: EntityKind;
  /** Labels or relationship types. */
  readonly labels: readonly string[];
  /** As stored: a leading `$` is doubled. */
  readonly properties: readonly string[];
  readonly analyzer: Analyzer;
}

/** @returns undefined for an index of another kind */
export function fulltextDefinition(index: IndexRow): FulltextDefinition | undefined {
  const definition = index.id > 0 && isDefinition(index) ? definitionOf(index) : undefined;
  if (definition?.indexType !== "fulltext") return undefined;
  return {
    id: index.id,
    name: definition.name,
    entity: definition.entity === undefined ? "node" : "edge",
    labels: labelsOf(definition),
    properties: definition.properties,
    analyzer: ANALYZERS.get(analyzerOf(definition)) as Analyzer,
  };
}

/** The strings of each field; undefined if the index does not cover the entity. */
export function indexedTexts(
  { entity, labels, properties }: FulltextDefinition,
  record: EntityRecord | undefined,
): DocumentTexts["texts"] | undefined {
  if (record === undefined || "type" in record !== (entity === "edge")) return undefined;
  const names: readonly string[] = "type" in record ? [record.type] : JSON.parse(record.labels);
  if (!names.some((name) => labels.includes(name))) return undefined;
  const values = JSON.parse(record.properties);
  return properties.map((name) => (Object.hasOwn(values, name) ? textsOf(values[name]) : []));
}

export interface DocumentPage {
  readonly documents: readonly DocumentTexts[];
  /** The last key that the page covers; null if no entity follows. */
  readonly last: number | null;
}

const PAGE_CHARS = 256 * 1024;

const LABELED = `SELECT node FROM node_labels WHERE label = ${labelKey("?")} AND node > ?
  ORDER BY node ${limitedBy("?")}`;
/** No SQLite index orders one type by key, so a page covers relationships of all types. */
const TYPED = `SELECT key, type FROM edges WHERE key > ? ORDER BY key ${limitedBy("?")}`;
const RECORD: Readonly<Record<EntityKind, string>> = {
  node: `SELECT id, labels, ${PROPERTIES}, version, hash FROM nodes WHERE key = ?`,
  edge: `SELECT id, from_id AS "from", to_id AS "to", type, ${PROPERTIES}, version, hash
         FROM edges WHERE key = ?`,
};

/**
 * Reads the next covered entities in key order, and verifies each against its hash.
 */
export function scanDocuments(
  prepare: Prepare,
  index: FulltextDefinition,
  page: { readonly after: number; readonly limit: number },
  onCorrupt: "skip" | "throw",
): DocumentPage {
  const { keys, last } = nextKeys(prepare, index, page.after, page.limit);
  const documents: DocumentTexts[] = [];
  let chars = 0;
  for (const key of keys) {
    const record = prepare(RECORD[index.entity]).get(key) as EntityRecord | undefined;
    try {
      const verified = record && ("type" in record ? verifyEdge(record) : verifyNode(record));
      const texts = indexedTexts(index, verified);
      if (texts !== undefined) documents.push({ key, texts });
      chars += verified?.properties.length ?? 0;
    } catch (error) {
      if (onCorrupt === "throw" || !isCorruption(error)) throw error;
    }
    if (chars >= PAGE_CHARS) return { documents, last: key };
  }
  return { documents, last };
}

function nextKeys(
  prepare: Prepare,
  { entity, labels }: FulltextDefinition,
  after: number,
  limit: number,
): { readonly keys: readonly number[]; readonly last: number | null } {
  if (entity === "edge") {
    const rows = prepare(TYPED).raw().all(after, limit) as [number, string][];
    const keys = rows.flatMap(([key, type]) => (labels.includes(type) ? key : []));
    return { keys, last: rows[limit - 1]?.[0] ?? null };
  }
  const all = labels.flatMap((label) => prepare(LABELED).pluck().all(label, after, limit));
  const keys = [...new Set(all as number[])].sort((one, other) => one - other).slice(0, limit);
  return { keys, last: keys[limit - 1] ?? null };
}
