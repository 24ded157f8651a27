import type { GraphSource } from "../../graph-source.ts";
import { definitionOf, isDefinition } from "../../index/definitions.ts";
import { orderedBy } from "../../index/range-key.ts";
import { guardRead } from "../../integrity/corruption.ts";
import type { EntityKind, SearchIndex, Statistics } from "../../keyed-graph.ts";
import { isUnescaped, plainName } from "../../values/index.ts";
import type { Connection } from "../connection.ts";
import { DegreeSamples } from "./degree-samples.ts";
import { IndexList, type ReadableEntries } from "./index-entries.ts";
import type { TokenKind } from "./tokens.ts";
import { ValueSamples } from "./value-samples.ts";

/** Index entries that are read to estimate how many share a key. */
const SAMPLE = 2_000;

/** The planner's view of the snapshot that a connection holds. */
export class GraphStatistics implements Statistics {
  readonly #connection: Connection;
  readonly #source: Pick<GraphSource, "countNodes" | "countEdges">;
  readonly #list: IndexList;
  readonly #degrees: DegreeSamples;
  readonly #values: ValueSamples;
  #isStale = true;
  #listed = "";
  #indexes: readonly SearchIndex[] = [];
  /** By index id, with the count of its label at the time of the sample. */
  readonly #samples = new Map<number, { readonly count: number; readonly rows: number }>();

  constructor(
    connection: Connection,
    source: Pick<GraphSource, "countNodes" | "countEdges">,
    tokenKey: (kind: TokenKind, name: string) => number,
  ) {
    this.#connection = connection;
    this.#source = source;
    this.#list = new IndexList(connection);
    this.#degrees = new DegreeSamples(connection, this, tokenKey);
    this.#values = new ValueSamples(connection, this, (label) => tokenKey("label", label));
  }

  /** Call when the snapshot has changed. */
  invalidate(): void {
    this.#isStale = true;
  }

  get schemaSignature(): string {
    this.#refresh();
    return this.#listed;
  }

  get indexes(): readonly SearchIndex[] {
    this.#refresh();
    return this.#indexes;
  }

  count(entity: EntityKind, name?: string): number {
    return entity === "node" ? this.#source.countNodes(name) : this.#source.countEdges(name);
  }

  rowsPerValue({ id, entity, label, isUnique }: SearchIndex): number {
    if (isUnique) return 1;
    const count = this.count(entity, label);
    const known = this.#samples.get(id);
    if (known !== undefined && count <= 2 * known.count && known.count <= 2 * count)
      return known.rows;
    const sql = `SELECT count(*), count(DISTINCT value_key)
      FROM (SELECT value_key FROM index_entries WHERE index_id = ? LIMIT ${SAMPLE})`;
    const [entries, keys] = guardRead(() => this.#connection.prepare(sql).raw().get(id)) as [
      number,
      number,
    ];
    // One key that fills the sample may fill half of the index.
    const rows = keys === 1 && entries === SAMPLE ? count / 2 : entries / Math.max(1, keys);
    this.#samples.set(id, { count, rows: Math.max(1, rows) });
    return Math.max(1, rows);
  }

  endShare(type: string | undefined, end: "source" | "target", label: string): number {
    return this.#degrees.share(type, end, label);
  }

  endLabels(type: string, end: "source" | "target"): readonly string[] {
    return this.#degrees.commonLabels(type, end);
  }

  concentration(type: string, end: "source" | "target"): number {
    return this.#degrees.concentration(type, end);
  }

  values(label: string, property: string): readonly string[] {
    return this.#values.of(label, property);
  }

  #refresh(): void {
    if (!this.#isStale) return;
    const complete = guardRead(() => this.#list.all()).filter(
      ({ filledTo }) => filledTo === undefined,
    );
    this.#isStale = false;
    let listed = "";
    for (const { id, label, property } of complete) listed += `${id}\0${label}\0${property}\0`;
    if (listed === this.#listed) return;
    this.#listed = listed;
    this.#samples.clear();
    this.#indexes = complete.flatMap((entries) => toSearchIndex(entries, complete) ?? []);
  }
}

function toSearchIndex(
  entries: ReadableEntries,
  all: readonly ReadableEntries[],
): SearchIndex | undefined {
  const { id, label } = entries;
  const properties = orderedBy(entries);
  if (id < 0 || properties.length === 0 || properties.some(isUnescaped)) return undefined;
  const definition: { type?: string; entity?: string } = isDefinition(entries)
    ? definitionOf(entries)
    : {};
  return {
    id,
    entity: definition.entity === "relationship" ? "edge" : "node",
    label,
    properties: properties.map(plainName),
    isUnique: definition.type === "unique" || definition.type === "key",
    isOrdered: all.some((other) => other.id === -id),
  };
}
