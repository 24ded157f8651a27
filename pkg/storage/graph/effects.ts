import { escaped } from "../canonical.ts";
import { definitionOf, isDefinition } from "../index/definitions.ts";
import type { OperationResult } from "./graph.ts";
import type { EdgeRecord, NodeRecord } from "./records.ts";
import type { WriteSet } from "./write-set.ts";

/** Maximum length of a V8 string, and so of any string passed to SQLite. */
const STRING_BYTES_MAX = 536_870_888;
/** Bytes of the JSON brackets around a command's stored effects. */
const BRACKETS = 4;

/**
 * Serializes a write set as a JSON `Effect[]`, one effect per changed record. Edges are deleted
 * before and written after their endpoints, so that the list can be replayed in order.
 * @returns undefined if the JSON would exceed the maximum string length
 */
export function effectsText(writeSet: WriteSet): string | undefined {
  if (charsAtLeast(writeSet) > STRING_BYTES_MAX) return undefined;
  const parts = new JsonList();
  for (const { before, after } of writeSet.edges.values()) {
    if (after === undefined && before !== undefined)
      parts.push(`{"kind":"edge_deleted","id":"${escaped(before.id)}"}`);
  }
  for (const { before, after } of writeSet.nodes.values()) {
    if (after !== undefined) parts.push(nodeEffect(after, before === undefined));
  }
  for (const { before, after } of writeSet.edges.values()) {
    if (after !== undefined) parts.push(edgeEffect(after, before === undefined));
  }
  for (const [id, { before, after }] of writeSet.nodes) {
    if (after === undefined && before !== undefined) {
      parts.push(`{"kind":"node_deleted","id":"${escaped(id)}"}`);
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
  const chunks = parts.chunks();
  const chars = chunks.reduce((sum, { length }) => sum + length + 1, BRACKETS);
  if (chars * 3 > STRING_BYTES_MAX) {
    const bytes = chunks.reduce((sum, part) => sum + Buffer.byteLength(part) + 1, BRACKETS);
    if (bytes > STRING_BYTES_MAX) return undefined;
  }
  return listText(chunks);
}

/** Equivalent to `JSON.stringify`, and five times faster for these small objects. */
export function resultsText(results: readonly OperationResult[]): string {
  const parts = new JsonList();
  for (const result of results) parts.push(resultText(result));
  return listText(parts.chunks());
}

export function listText(items: readonly string[]): string {
  return `[${items.reduce((text, item) => (text === "" ? item : `${text},${item}`), "")}]`;
}

const CHUNK_CHARS = 16 * 1024;

/**
 * The items of a JSON array, joined in chunks. Until then each item is a tree of a dozen strings,
 * which every minor garbage collection would copy.
 */
export class JsonList {
  readonly #texts: string[] = [];
  #joined = 0;
  #chars = 0;

  push(item: string): void {
    const texts = this.#texts;
    texts.push(item);
    this.#chars += item.length;
    if (this.#chars < CHUNK_CHARS) return;
    this.#joined = texts.push(texts.splice(this.#joined).join(","));
    this.#chars = 0;
  }

  chunks(): readonly string[] {
    return this.#texts;
  }
}

function resultText({ op, id, outcome, version, value, text }: OperationResult): string {
  const sum = value === undefined ? "" : `,"value":${value}`;
  const note = text === undefined ? "" : `,"text":${JSON.stringify(text)}`;
  return `{"op":"${op}","id":"${escaped(id)}","outcome":"${outcome}","version":${version}${sum}${note}}`;
}

/** A lower bound, which detects an oversized write set without building the string. */
function charsAtLeast({ nodes, edges }: WriteSet): number {
  let chars = 0;
  for (const { after } of nodes.values()) chars += after?.properties.length ?? 0;
  for (const { after } of edges.values()) chars += after?.properties.length ?? 0;
  return chars;
}

export function nodeEffect(node: Omit<NodeRecord, "hash">, created: boolean): string {
  return `{"kind":"node_put","node":{"id":"${escaped(node.id)}","labels":${node.labels},"properties":${node.properties},"version":${node.version}},"created":${created}}`;
}

export function edgeEffect(edge: Omit<EdgeRecord, "hash">, created: boolean): string {
  return `{"kind":"edge_put","edge":{"id":"${escaped(edge.id)}","from":"${escaped(edge.from)}","to":"${escaped(edge.to)}","type":"${escaped(edge.type)}","properties":${edge.properties},"version":${edge.version}},"created":${created}}`;
}
