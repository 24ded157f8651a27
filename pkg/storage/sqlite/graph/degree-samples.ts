import type { Key } from "../../keyed-graph.ts";
import type { Connection } from "../connection.ts";
import { unlessCorrupt } from "./keyed-records.ts";
import { type Counts, isCurrent, positions, type Remembered, sampleNodes } from "./sampling.ts";

const EDGES_SAMPLED = 256;
/** Fewer sampled relationships than this say little about their share. */
const HITS_MIN = 4;
/** The relationships that are counted at the sampled nodes. */
const COUNTED_MAX = 10_000;
const ESTIMATES_MAX = 1_000;

type EdgeRow = [type: string, sourceLabels: string, targetLabels: string, source: Key, target: Key];

interface SampledEdge {
  readonly type: string;
  readonly source: readonly string[];
  readonly target: readonly string[];
  readonly keys: Readonly<Record<"source" | "target", Key>>;
}

/**
 * Estimates how the relationships of a type are distributed over labels. A sample of relationships
 * finds the hubs that a sample of nodes misses, and a sample of nodes finds the rare types.
 * Corrupt data is left out of the samples.
 */
export class DegreeSamples {
  readonly #connection: Connection;
  readonly #counts: Counts;
  readonly #tokenKey: (kind: "label" | "type", name: string) => number;
  readonly #estimates = new Map<string, Remembered<number>>();
  #edges: Remembered<readonly SampledEdge[]> | undefined;

  constructor(
    connection: Connection,
    counts: Counts,
    tokenKey: (kind: "label" | "type", name: string) => number,
  ) {
    this.#connection = connection;
    this.#counts = counts;
    this.#tokenKey = tokenKey;
  }

  /** The share of the relationships of a type whose source or target has the label. */
  share(type: string | undefined, end: "source" | "target", label: string): number {
    const counts = [this.#counts.count("edge", type), this.#counts.count("node", label)] as const;
    if (counts.includes(0)) return 1;
    const key = JSON.stringify([type, end, label]);
    const known = this.#estimates.get(key);
    if (isCurrent(known, counts)) return known.value;
    const sampled = this.#sampledEdges(type);
    const hits = sampled.filter((edge) => edge[end].includes(label)).length;
    const degree = hits < HITS_MIN ? this.#meanDegree(type, end, label) : undefined;
    const value = Math.min(
      1,
      degree === undefined
        ? Math.max(1, hits) / sampled.length
        : Math.min((degree * counts[1]) / counts[0], HITS_MIN / sampled.length),
    );
    if (this.#estimates.size >= ESTIMATES_MAX) this.#estimates.clear();
    this.#estimates.set(key, { counts, value });
    return value;
  }

  /** The labels that the source or target of every sampled relationship of a type has. */
  commonLabels(type: string, end: "source" | "target"): readonly string[] {
    const sampled = this.#sampledEdges(type);
    if (sampled.length < Math.min(HITS_MIN, this.#counts.count("edge", type))) return [];
    const labels = sampled[0]?.[end] ?? [];
    return labels.filter((label) => sampled.every((edge) => edge[end].includes(label)));
  }

  /** The probability that two relationships share an end; 0 unless the sample has found a hub. */
  concentration(type: string, end: "source" | "target"): number {
    const sampled = this.#sampledEdges(type);
    const degrees = new Map<Key, number>();
    for (const { keys } of sampled) degrees.set(keys[end], (degrees.get(keys[end]) ?? 0) + 1);
    const hubs = [...degrees.values()].filter((hits) => hits >= HITS_MIN);
    const pairs = hubs.reduce((sum, hits) => sum + hits * (hits - 1), 0);
    return pairs === 0 ? 0 : pairs / (sampled.length * (sampled.length - 1));
  }

  #sampledEdges(type: string | undefined): readonly SampledEdge[] {
    const counts = [this.#counts.count("edge")];
    const known = this.#edges;
    const edges = isCurrent(known, counts)
      ? known
      : { counts, value: unlessCorrupt(() => this.#readEdges()) ?? [] };
    this.#edges = edges;
    return type === undefined ? edges.value : edges.value.filter((edge) => edge.type === type);
  }

  #readEdges(): SampledEdge[] {
    const [first, last] = this.#connection.prepare(EDGE_KEYS).raw().get() as [Key | null, Key];
    if (first === null) return [];
    const keys = JSON.stringify(positions(EDGES_SAMPLED, first, last));
    const rows = this.#connection.prepare(EDGES).raw().all(keys) as EdgeRow[];
    return rows.map(([type, source, target, from, to]) => ({
      type,
      keys: { source: from, target: to },
      source: parseLabels(source),
      target: parseLabels(target),
    }));
  }

  #meanDegree(
    type: string | undefined,
    end: "source" | "target",
    label: string,
  ): number | undefined {
    return unlessCorrupt(() => {
      const nodes = sampleNodes(this.#connection, this.#tokenKey("label", label));
      const sql = `SELECT count(*) FROM (SELECT 1 FROM json_each(?)
        CROSS JOIN edges INDEXED BY ${end === "source" ? "edges_out" : "edges_in"}
        WHERE ${end} = value ${type === undefined ? "" : "AND token = ?"} LIMIT ${COUNTED_MAX})`;
      const token = type === undefined ? [] : [this.#tokenKey("type", type)];
      const statement = this.#connection.prepare(sql).pluck();
      return (statement.get(JSON.stringify(nodes), ...token) as number) / Math.max(1, nodes.length);
    });
  }
}

function parseLabels(text: string): readonly string[] {
  try {
    const labels: unknown = JSON.parse(text);
    return Array.isArray(labels) ? labels : [];
  } catch {
    return [];
  }
}

const EDGE_KEYS = "SELECT (SELECT min(key) FROM edges), (SELECT max(key) FROM edges)";
const EDGES = `SELECT edges.type, s.labels, t.labels, source, target FROM edges
  CROSS JOIN nodes s ON s.key = source CROSS JOIN nodes t ON t.key = target
  WHERE edges.key IN (SELECT (SELECT min(key) FROM edges WHERE key >= value) FROM json_each(?))`;
