import type { Clock } from "../../../runtime/index.ts";
import type { SqlReader } from "../../../storage/index.ts";
import {
  Catalog,
  decodeDefinition,
  graphViews,
  isSchema,
  SEQUENCES,
  TABLES,
  tableRelation,
  type VersionedTable,
  viewRelation,
} from "../../sql/index.ts";
import { ColumnsOfGraph } from "./columns-of-graph.ts";

/** Names and types of one state, as one transaction sees them. */
export interface KnownCatalog {
  readonly catalog: Catalog;
  readonly tables: readonly VersionedTable[];
  /** Beside `public`. */
  readonly schemas: readonly VersionedTable[];
  /** A plan stays valid while this is unchanged. */
  readonly stamp: string;
}

/** Concurrent transactions may see different catalogs. */
const KEPT_MAX = 16;

/** Caches the catalogs of tables and of the graph, whose columns are inferred. */
export class Catalogs {
  readonly columns: ColumnsOfGraph;
  readonly #known = new Map<string, KnownCatalog>();

  readonly #hasLabels: boolean;

  /** @param hasLabels - false omits the views of labels, and so never samples the graph */
  constructor(clock: Clock, hasLabels: boolean) {
    this.#hasLabels = hasLabels;
    this.columns = new ColumnsOfGraph(clock);
  }

  forget(): void {
    this.#known.clear();
    this.columns.forgetPositions();
  }

  of(reader: SqlReader): KnownCatalog {
    const { rows } = reader;
    const shapes = this.#hasLabels ? this.columns.shapes(reader) : [];
    const statistics = shapes.length === 0 ? undefined : reader.source.keyed.statistics;
    const changed = rows.spaces.size === 0 ? "" : [...rows.spaces].sort().join();
    const hasCounters = rows.exists(SEQUENCES);
    const stamp = `${this.columns.generation} ${rows.stampOf(TABLES)} ${hasCounters} ${changed} ${statistics?.schemaSignature ?? ""}`;
    const known = this.#known.get(stamp);
    if (known !== undefined) return known;
    const all = [...rows.rows(TABLES)].map(([, data, version]) => decodeDefinition(data, version));
    const schemas = all.filter(isSchema);
    const sequences = all.filter(({ sequence }) => sequence !== undefined);
    const tables = all.filter((one) => !isSchema(one) && one.sequence === undefined);
    const relations = tables.map((table) =>
      table.view === undefined
        ? tableRelation(table, rows.spaces.has(table.keyspace))
        : viewRelation(table),
    );
    const catalog = Catalog.of(
      [...relations, ...graphViews(shapes, [...tables, ...sequences], statistics?.indexes)],
      {
        schemas,
        sequences,
        counters: { exists: hasCounters, isChanged: rows.spaces.has(SEQUENCES) },
      },
    );
    if (this.#known.size >= KEPT_MAX) this.#known.clear();
    const found = { catalog, tables, schemas, stamp };
    this.#known.set(stamp, found);
    return found;
  }
}
