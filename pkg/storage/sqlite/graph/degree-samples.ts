import type { Key } from "../../keyed-graph.js";
import type { Connection } from "../connection.js";
import { unlessCorrupt } from "./keyed-records.js";

const EDGES_SAMPLED = 256;
/** Fewer sampled relationships than this say little about their share. */
const HITS_MIN = 4;
/** A label's nodes are sampled in this many runs of consecutive keys. */
const RUNS = 16;
const RUN_LENGTH = 4;
/** The relationships that are counted at the sampled nodes. */
const COUNTED_MAX = 10_000;
const ESTIMATES_MAX = 1_000;

interface SampledEdge {
  readonly type: string;
  readonly source: readonly string[];
  readonly target: readonly string[];
}

interface Counts {
  count(entity: "node" | "edge", name?: string): number;
}

/** A result, with the counts from which it was computed. */
interface Remembered<T> {
  readonly counts: readonly number[];
  readonly value: T;
}

const isCurrent = <T>(
  known: Remembered<T> | undefined,
  counts: readonly number[],
): known is Remembered<T> =>
  known?.counts.every((then, at) => {
    const now = counts[at] as number;
    return now <= 2 * then && then <= 2 * now;
  }) ?? false;

/** Multiples of the golden ratio are spread evenly, but coincide with no period of the data. */
function positions(count: number, first: Key, last: Key): Key[] {
  const size = last - first + 1;
  return Array.from({ length: Math.min(count, size) }, (_, at) =>
    size <= count ? first + at : first + Math.floor(((at * 0.618_033_988_75) % 1) * size),
  );
}

/**
 * Estimates how the relationships of a type are distributed over labels. A sample of relationships
 * finds the hubs that a sample of nodes misses, and a sample of nodes finds the rare types. Each is
 * taken again when a count has doubled or halved. Corrupt data is left out of the samples.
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
    const rows = this.#connection.prepare(EDGES).raw().all(keys) as [string, string, string][];
    return rows.map(([type, source, target]) => ({
      type,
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
      const nodes = this.#sampledNodes(label);
      const sql = `SELECT count(*) FROM (SELECT 1 FROM json_each(?)
        CROSS JOIN edges INDEXED BY ${end === "source" ? "edges_out" : "edges_in"}
        WHERE ${end} = value ${type === undefined ? "" : "AND token = ?"} LIMIT ${COUNTED_MAX})`;
      const token = type === undefined ? [] : [this.#tokenKey("type", type)];
      const statement = this.#connection.prepare(sql).pluck();
      return (statement.get(JSON.stringify(nodes), ...token) as number) / Math.max(1, nodes.length);
    });
  }

  #sampledNodes(name: string): readonly Key[] {
    const label = this.#tokenKey("label", name);
    const run = this.#connection.prepare(NODES).pluck();
    const all = run.all(label, 0, RUNS * RUN_LENGTH + 1) as Key[];
    if (all.length <= RUNS * RUN_LENGTH) return all;
    const last = this.#connection.prepare(LAST_NODE).pluck().get(label) as Key;
    const starts = positions(RUNS, all[0] as Key, last);
    return [...new Set(starts.flatMap((start) => run.all(label, start, RUN_LENGTH) as Key[]))];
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
const EDGES = `SELECT edges.type, s.labels, t.labels FROM edges
  CROSS JOIN nodes s ON s.key = source CROSS JOIN nodes t ON t.key = target
  WHERE edges.key IN (SELECT (SELECT min(key) FROM edges WHERE key >= value) FROM json_each(?))`;
const NODES = "SELECT node FROM node_labels WHERE label = ? AND node >= ? ORDER BY node LIMIT ?";
const LAST_NODE = "SELECT max(node) FROM node_labels WHERE label = ?";
