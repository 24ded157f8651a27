/**
 * Applies a creation batch from its flat list of values, without operations or a write set. It only
 * recognizes success: a batch that may be refused is left to `applyOperations`, which words the
 * refusal. Both give the same records, keys and effects (ST-84).
 */

import type { JsonValue } from "../../base/index.ts";
import { inSlices, SLICE_STEPS, type Slices } from "../apply/slices.ts";
import type { LazyEffects } from "../apply/state-engine.ts";
import { canonicalText, labelsText, quoted } from "../canonical.ts";
import { isConstraint, isOnRelationships } from "../index/definitions.ts";
import { evaluate } from "../index/membership.ts";
import { STORAGE_LIMITS } from "../limits.ts";
import { type CreationRows, type CreationShape, firstValueOf, widthOf } from "./creations.ts";
import { edgeEffect, JsonList, listText, nodeEffect } from "./effects.ts";
import {
  edgeRecord,
  type IndexRecord,
  type NodeRecord,
  nodeRecord,
  type ResolvedEdge,
  resolvedEdge,
} from "./records.ts";
import { edgeChars, type GraphView, nodeChars, RECORD_OVERHEAD_CHARS } from "./write-set.ts";

export type ColumnarView = Required<
  Pick<GraphView, "definitions" | "endKey" | "hasAny" | "hasAnyKey">
>;

export const isColumnarView = (view: GraphView): view is GraphView & ColumnarView =>
  view.endKey !== undefined && view.hasAny !== undefined && view.hasAnyKey !== undefined;

/** A constraint, and the unique keys that the batch adds to its index. */
interface ConstraintKeys {
  readonly index: IndexRecord;
  readonly seen: Set<string>;
  /** Those that have yet to be looked up in the store. */
  readonly unprobed: string[];
}

/** What is computed once for all entities of a shape. */
interface Layout {
  readonly shape: CreationShape;
  readonly labels: string;
  /** In canonical order: the JSON before each value, and the value's offset in its row. */
  readonly fields: readonly {
    readonly key: string;
    readonly prefix: string;
    readonly offset: number;
  }[];
  readonly constraints: readonly ConstraintKeys[];
}

/** The nodes or the relationships of a batch that have been checked. */
class CheckedRows {
  /** The offset of each in the batch's values. */
  readonly offsets: number[] = [];
  readonly ids: string[] = [];
  /** The number of ids that have been looked up in the store. */
  #probed = 0;
  /** Built only if it is needed: generated ids ascend, which proves them distinct. */
  #idSet: Set<string> | undefined;

  has(id: string): boolean {
    if (this.ids.length === 0) return false;
    this.#idSet ??= new Set(this.ids);
    return this.#idSet.has(id);
  }

  takeUnprobed(): readonly string[] {
    const ids = this.ids.slice(this.#probed);
    this.#probed = this.ids.length;
    return ids;
  }

  /** @returns false for a duplicate */
  add(id: string, offset: number): boolean {
    const isAscending = this.#idSet === undefined && id > (this.ids.at(-1) ?? "");
    if (!isAscending && this.has(id)) return false;
    this.#idSet?.add(id);
    this.ids.push(id);
    this.offsets.push(offset);
    return true;
  }
}

export class ColumnarBatch {
  readonly #store: ColumnarView;
  readonly #values: readonly JsonValue[];
  readonly #version: number;
  readonly #layouts: readonly Layout[];
  readonly #constraints: readonly ConstraintKeys[];
  readonly #nodes = new CheckedRows();
  readonly #edges = new CheckedRows();
  /** For each relationship, the keys of its source and target; 0 for a node of this batch. */
  readonly #endKeys: number[] = [];
  /** Equals `WriteSet.chars` for the same operations. */
  #chars = 0;

  /** @param rows - validated */
  constructor(store: ColumnarView, { shapes, values }: CreationRows, version: number) {
    this.#store = store;
    this.#values = values;
    this.#version = version;
    this.#constraints = store
      .definitions()
      .filter(isConstraint)
      .map((index) => ({ index, seen: new Set(), unprobed: [] }));
    this.#layouts = shapes.map((shape) => layoutOf(shape, this.#constraints));
  }

  /** Changes nothing. @returns the effects; undefined if the batch may be refused */
  *check(): Slices<LazyEffects | undefined> {
    for (let at: number | undefined = 0; at < this.#values.length;) {
      at = this.#checkSlice(at);
      if (at === undefined || this.#collides()) return undefined;
      yield;
    }
    return { length: this.#chars, text: () => this.#effectsText() };
  }

  #effectsText(): string {
    const effects = new JsonList();
    for (const at of this.#nodes.offsets) effects.push(nodeEffect(this.#nodeAt(at), true));
    for (const at of this.#edges.offsets) effects.push(edgeEffect(this.#edgeAt(at), true));
    return listText(effects.chunks());
  }

  /**
   * Builds the records of a checked batch one at a time, nodes first.
   * @param around - runs each slice
   */
  *write(
    addNode: (node: NodeRecord) => void,
    addEdge: (edge: ResolvedEdge) => void,
    around: ((slice: () => void) => void) | undefined,
  ): Slices {
    const writeNode = (at: number): void => {
      const { id, labels, properties, version } = this.#nodeAt(at);
      addNode(nodeRecord(id, labels, properties, version));
    };
    let end = 0;
    const writeEdge = (at: number): void => {
      const source = this.#endKeys[end++];
      const target = this.#endKeys[end++];
      const edge = this.#edgeAt(at);
      addEdge(source && target ? resolvedEdge(edge, source, target) : edgeRecord(edge));
    };
    yield* inSlices(this.#nodes.offsets, writeNode, around);
    yield* inSlices(this.#edges.offsets, writeEdge, around);
  }

  /** @returns the offset of the next slice; undefined if an entity may be refused */
  #checkSlice(from: number): number | undefined {
    let at = from;
    for (let steps = 0; steps < SLICE_STEPS && at < this.#values.length; steps += 1) {
      const { shape, constraints } = this.#layoutAt(at);
      const rows = shape.type === undefined ? this.#nodes : this.#edges;
      if (!rows.add(this.#values[at + 1] as string, at)) return undefined;
      if (rows === this.#edges && !(this.#resolveEnd(at + 2) && this.#resolveEnd(at + 3)))
        return undefined;
      if (constraints.length > 0 && !this.#satisfiesConstraints(at)) return undefined;
      const chars =
        rows === this.#nodes ? nodeChars(this.#nodeAt(at)) : edgeChars(this.#edgeAt(at));
      this.#chars += RECORD_OVERHEAD_CHARS + chars;
      const { commandBytesMax, changedCharsMax } = STORAGE_LIMITS;
      if (chars > commandBytesMax || this.#chars > changedCharsMax) return undefined;
      at += widthOf(shape);
    }
    return at;
  }

  #resolveEnd(at: number): boolean {
    const id = this.#values[at] as string;
    const key = this.#nodes.has(id) ? 0 : this.#store.endKey(id);
    if (key !== undefined) this.#endKeys.push(key);
    return key !== undefined;
  }

  #satisfiesConstraints(at: number): boolean {
    const { fields, constraints } = this.#layoutAt(at);
    const properties: Record<string, JsonValue> = {};
    for (const { key, offset } of fields) properties[key] = this.#values[at + offset] as JsonValue;
    for (const { index, seen, unprobed } of constraints) {
      const { missing, wrongType, key } = evaluate(index, properties);
      if (missing.length > 0 || wrongType !== undefined) return false;
      if (key === undefined) continue;
      if (seen.has(key)) return false;
      seen.add(key);
      unprobed.push(key);
    }
    return true;
  }

  /** Whether the store has an id or a unique key of the latest slice. */
  #collides(): boolean {
    const store = this.#store;
    return (
      store.hasAny("nodes", this.#nodes.takeUnprobed()) ||
      store.hasAny("edges", this.#edges.takeUnprobed()) ||
      this.#constraints.some(({ index, unprobed }) => store.hasAnyKey(index, unprobed.splice(0)))
    );
  }

  #layoutAt(at: number): Layout {
    return this.#layouts[this.#values[at] as number]!;
  }

  #nodeAt(at: number): Omit<NodeRecord, "hash"> {
    const id = this.#values[at + 1] as string;
    const { labels } = this.#layoutAt(at);
    return { id, labels, properties: this.#propertiesAt(at), version: this.#version };
  }

  #edgeAt(at: number): Omit<ResolvedEdge, "hash"> {
    return {
      id: this.#values[at + 1] as string,
      from: this.#values[at + 2] as string,
      to: this.#values[at + 3] as string,
      type: this.#layoutAt(at).shape.type as string,
      properties: this.#propertiesAt(at),
      version: this.#version,
    };
  }

  #propertiesAt(at: number): string {
    let text = "";
    for (const { prefix, offset } of this.#layoutAt(at).fields)
      text += prefix + canonicalText(this.#values[at + offset] as JsonValue);
    return text === "" ? "{}" : `${text}}`;
  }
}

function layoutOf(shape: CreationShape, all: readonly ConstraintKeys[]): Layout {
  const { labels = [], type, keys } = shape;
  const fields = keys
    .map((key, at) => ({ key, offset: firstValueOf(shape) + at }))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({ key, offset }, at) => ({
      key,
      offset,
      prefix: `${at === 0 ? "{" : ","}${quoted(key)}:`,
    }));
  const constraints = all.filter(({ index }) =>
    isOnRelationships(index) ? type === index.label : labels.includes(index.label),
  );
  return { shape, labels: labelsText(labels), fields, constraints };
}
