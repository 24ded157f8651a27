import { quoted } from "../canonical.js";
import { definitionOf, isDefinition } from "../index/definitions.js";
import type { OperationResult } from "./graph.js";
import type { EdgeRecord, NodeRecord } from "./records.js";
import type { WriteSet } from "./write-set.js";

/** Maximum length of a V8 string, and so of any string passed to SQLite. */
const STRING_BYTES_MAX = 536_870_888;
/**
 * Bytes reserved for the JSON brackets that enclose a command's effects (its change stream events)
 * when they are stored.
 */
const BRACKETS = 4;

/**
 * Serializes a write set as a JSON `Effect[]`, one effect per changed record. Edges are deleted
 * before and written after their endpoints, so that the list can be replayed in order.
 * @returns undefined if the JSON would exceed the maximum string length
 */
export function effectsText(writeSet: WriteSet): string | undefined {
  if (charsAtLeast(writeSet) > STRING_BYTES_MAX) return undefined;
  const deleted: string[] = [];
  const put: string[] = [];
  for (const [id, { before, after }] of writeSet.edges) {
    if (after !== undefined) put.push(edgeEffect(after, before === undefined));
    else if (before !== undefined) deleted.push(`{"kind":"edge_deleted","id":${quoted(id)}}`);
  }
  const parts: string[] = deleted;
  for (const { before, after } of writeSet.nodes.values()) {
    if (after !== undefined) parts.push(nodeEffect(after, before === undefined));
  }
  for (const effect of put) parts.push(effect);
  for (const [id, { before, after }] of writeSet.nodes) {
    if (after === undefined && before !== undefined) {
      parts.push(`{"kind":"node_deleted","id":${quoted(id)}}`);
    }
  }
  for (const { before, after } of writeSet.indexes.values()) {
    const index = after ?? before;
    if (index === undefined || (before === undefined) === (after === undefined)) continue;
    if (isDefinition(index)) {
      const kind = after === undefined ? "schema_dropped" : "schema_created";
      parts.push(JSON.stringify({ kind, ...definitionOf(index) }));
      continue;
    }
    const kind = after === undefined ? "index_dropped" : "index_created";
    parts.push(JSON.stringify({ kind, label: index.label, property: index.property }));
  }
  const chars = parts.reduce((sum, { length }) => sum + length + 1, BRACKETS);
  if (chars * 3 > STRING_BYTES_MAX) {
    const bytes = parts.reduce((sum, part) => sum + Buffer.byteLength(part) + 1, BRACKETS);
    if (bytes > STRING_BYTES_MAX) return undefined;
  }
  return listText(parts);
}

/** Equivalent to `JSON.stringify`, and five times faster for these small objects. */
export function resultsText(results: readonly OperationResult[]): string {
  return listText(results.map(resultText));
}

function listText(items: readonly string[]): string {
  return `[${items.length === 1 ? items[0] : items.join(",")}]`;
}

function resultText({ op, id, outcome, version, value, text }: OperationResult): string {
  const sum = value === undefined ? "" : `,"value":${value}`;
  const note = text === undefined ? "" : `,"text":${JSON.stringify(text)}`;
  return `{"op":"${op}","id":${quoted(id)},"outcome":"${outcome}","version":${version}${sum}${note}}`;
}

/**
 * Returns a lower bound on the length of the serialized effects, so that an oversized write set is
 * detected without building the string.
 */
function charsAtLeast({ nodes, edges }: WriteSet): number {
  let chars = 0;
  for (const { after } of nodes.values()) chars += after?.properties.length ?? 0;
  for (const { after } of edges.values()) chars += after?.properties.length ?? 0;
  return chars;
}

function nodeEffect(node: NodeRecord, created: boolean): string {
  return `{"kind":"node_put","node":{"id":${quoted(node.id)},"labels":${node.labels},"properties":${node.properties},"version":${node.version}},"created":${created}}`;
}

function edgeEffect(edge: EdgeRecord, created: boolean): string {
  return `{"kind":"edge_put","edge":{"id":${quoted(edge.id)},"from":${quoted(edge.from)},"to":${quoted(edge.to)},"type":${quoted(edge.type)},"properties":${edge.properties},"version":${edge.version}},"created":${created}}`;
}
