import { parseStoredMap, sampleKey } from "../../values/index.ts";
import type { Connection } from "../connection.ts";
import { KeyedNodes, unlessCorrupt } from "./keyed-records.ts";
import { type Counts, isCurrent, type Remembered, sampleNodes } from "./sampling.ts";

const SAMPLES_MAX = 1_000;

/** Samples the values of a property among the nodes of a label. Large and corrupt nodes are left out. */
export class ValueSamples {
  readonly #connection: Connection;
  readonly #counts: Counts;
  readonly #labelKey: (name: string) => number;
  readonly #samples = new Map<string, Remembered<readonly string[]>>();
  #nodes: KeyedNodes | undefined;

  constructor(connection: Connection, counts: Counts, labelKey: (name: string) => number) {
    this.#connection = connection;
    this.#counts = counts;
    this.#labelKey = labelKey;
  }

  of(label: string, property: string): readonly string[] {
    const counts = [this.#counts.count("node", label)];
    const key = JSON.stringify([label, property]);
    const known = this.#samples.get(key);
    if (isCurrent(known, counts)) return known.value;
    const value = unlessCorrupt(() => this.#read(label, property)) ?? [];
    if (this.#samples.size >= SAMPLES_MAX) this.#samples.clear();
    this.#samples.set(key, { counts, value });
    return value;
  }

  #read(label: string, property: string): string[] {
    this.#nodes ??= new KeyedNodes(this.#connection);
    const keys: string[] = [];
    for (const node of sampleNodes(this.#connection, this.#labelKey(label)))
      this.#nodes.visit(node, node + 1, (_, entity) => {
        if (entity === undefined || entity.packed !== undefined) return;
        keys.push(sampleKey(parseStoredMap(entity.properties).get(property) ?? null));
      });
    return keys;
  }
}
