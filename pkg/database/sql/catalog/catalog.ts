import { DEFAULT_PATH, type Relation, type Relations } from "../compile/relations.ts";
import { oneNamed } from "../compile/scope.ts";
import { quoteText } from "../compile/typed.ts";
import { SqlError, unsupported } from "../errors.ts";
import type { RelationInfo } from "../functions/function.ts";
import type { Name } from "../parser/ast.ts";
import {
  type RelationName,
  storedName,
  type TableDefinition,
  unqualifiedName,
} from "../tables/definition.ts";
import { lastValueOf, type Sequence, sequencesOf } from "../tables/sequence.ts";
import { pseudoTypeNamed, pseudoTypeOfOid } from "../types/pseudo-types.ts";
import { type SqlType, typeDisplayedAs, typeInfo, typeOfOid } from "../types/types.ts";
import { ACTIVITY_SQL, ACTIVITY_TABLE } from "./activity.ts";
import { indexBtrees, tableBtrees } from "./btrees.ts";
import { UNSUPPORTED_CATALOGS } from "./columns.ts";
import {
  constraintDefinition,
  identifier,
  indexColumn,
  indexDefinition,
  qualifiedName,
  viewText,
} from "./deparse.ts";
import { EXPORT_SCHEMA, exportRelation } from "./export-relations.ts";
import { ARRAY_FUNCTION_OIDS, CATALOG_OIDS, PG_CATALOG_OID, PUBLIC_OID } from "./oids.ts";
import { CATALOG_ROWS, descriptions } from "./rows.ts";
import { sequenceRelation, sequencesViewSql } from "./sequence-rows.ts";
import type { CatalogSource, CounterStorage, Naming, TableObject } from "./source.ts";
import { objectsOf } from "./table-objects.ts";
import { catalogTable, type Row, toCells } from "./tables.ts";

const CATALOG_NAMES = new Map([...CATALOG_OIDS].map(([name, oid]) => [oid, name]));

/** The first OID of user objects, as in PostgreSQL. */
const FIRST_USER_OID = 16_384;
const OID_RANGE = 2 ** 31 - FIRST_USER_OID;

/** Hashes the name, so that all nodes assign the same OID. A collision takes the next one. */
function oidOf(name: string, taken: ReadonlyMap<number, unknown>): number {
  let sum = 2_166_136_261;
  for (let at = 0; at < name.length; at += 1)
    sum = Math.imul(sum ^ name.charCodeAt(at), 16_777_619) >>> 0;
  let oid = FIRST_USER_OID + (sum % OID_RANGE);
  while (taken.has(oid)) oid += 1;
  return oid;
}

/** The stored definitions other than tables and views. */
export interface OtherDefinitions {
  readonly schemas: readonly TableDefinition[];
  readonly sequences: readonly TableDefinition[];
  readonly counters: CounterStorage;
}

/** The part of a catalog that does not depend on the search path. */
interface Contents extends Pick<CatalogSource, "schemas" | "userSchemas" | "sequences"> {
  readonly views: readonly Relation[];
  readonly byOid: ReadonlyMap<number, Relation>;
  /** Indexes and constraints of tables. */
  readonly objects: ReadonlyMap<number, TableObject>;
  /** By OID, and by id. */
  readonly sequenceBy: ReadonlyMap<number | string, Sequence>;
  readonly counters: CounterStorage;
  /** The OIDs of relations, indexes and sequences, keyed by schema and name. */
  readonly oids: ReadonlyMap<string, number>;
}

const keyOf = (schema: string | undefined, localName: string) =>
  `${schema ?? "public"}\0${localName}`;

function contentsOf(relations: readonly Relation[], others: OtherDefinitions): Contents {
  const { schemas: userSchemas, counters } = others;
  const taken = new Map<number, unknown>();
  const assignOid = (name: string) => {
    const oid = oidOf(name, taken);
    taken.set(oid, name);
    return oid;
  };
  const views = relations.map((view) => ({ ...view, oid: assignOid(view.name) }));
  const schemas = new Map([
    ["pg_catalog", PG_CATALOG_OID],
    ["public", PUBLIC_OID],
    ["information_schema", 13_000],
    ...userSchemas.map(({ schema = "" }) => [schema, assignOid(`schema ${schema}`)] as const),
  ]);
  const objects = views.flatMap((view) => objectsOf(view, view.oid, assignOid));
  const tables = views.flatMap(({ table }) => table ?? []);
  const sequences = sequencesOf(tables, others.sequences).map((sequence) => ({
    oid: assignOid(`sequence ${sequence.name}`),
    sequence,
  }));
  const sequenceBy = new Map<number | string, Sequence>();
  for (const { oid, sequence } of sequences)
    sequenceBy.set(oid, sequence).set(sequence.id, sequence);
  const oids = new Map([
    ...sequences.map(
      ({ oid, sequence }) => [keyOf(sequence.schema, unqualifiedName(sequence)), oid] as const,
    ),
    ...objects
      .filter(({ kind }) => kind !== "constraint")
      .map(({ table, name, oid }) => [keyOf(table.schema, name), oid] as const),
    ...views.map((view) => [keyOf(view.schema, unqualifiedName(view)), view.oid] as const),
  ]);
  const byOid = new Map(views.map((view) => [view.oid, view]));
  return {
    views,
    schemas,
    userSchemas,
    sequences,
    sequenceBy,
    counters,
    byOid,
    objects: new Map(objects.map((object) => [object.oid, object])),
    oids,
  };
}

/**
 * Resolves the names and OIDs of tables, views, the SQL views of the graph, and system catalogs.
 */
export class Catalog implements Relations, Naming {
  readonly #contents: Contents;
  #comments: ReadonlyMap<string, { classoid: number; description: string }> | undefined;
  /** The schemas of the search path that exist, in its order. */
  readonly searchPath: readonly string[];

  private constructor(contents: Contents, searchPath: readonly string[]) {
    this.#contents = contents;
    this.searchPath = [...new Set(searchPath)].filter((name) => contents.schemas.has(name));
  }

  static of(views: readonly Relation[], others: OtherDefinitions): Catalog {
    return new Catalog(contentsOf(views, others), ["public"]);
  }

  withSearchPath(searchPath: readonly string[]): Catalog {
    return new Catalog(this.#contents, searchPath);
  }

  find(given: readonly Name[], position: number): Relation {
    const isStored = given[0]?.text === DEFAULT_PATH;
    const path = isStored ? given.slice(1) : given;
    const name = path.at(-1) as Name;
    const schema = path.at(-2)?.text;
    const searchPath = isStored ? ["public"] : this.searchPath;
    const found = this.#relation(
      name,
      schema === undefined ? [...searchPath, "pg_catalog"] : [schema],
    );
    if (found !== undefined) return found;
    const exported = schema === EXPORT_SCHEMA && exportRelation(name.text, this.#source());
    if (exported) return exported;
    const full = path.map(({ text }) => text).join(".");
    if (name.text === "pg_locks" && (schema ?? "pg_catalog") === "pg_catalog")
      throw new SqlError("0A000", "pg_locks: not supported", {
        position,
        hint: "find lock waits with pg_stat_activity and pg_blocking_pids(pid)",
      });
    const isCatalog =
      schema === undefined
        ? UNSUPPORTED_CATALOGS.includes(name.text)
        : schema === "pg_catalog" || schema === "information_schema";
    if (isCatalog) throw new SqlError("0A000", `${full}: not supported`, { position });
    throw new SqlError("42P01", `relation "${full}" does not exist`, {
      position,
      hint: "the graph is in nodes, edges and one view per label; quote a label if another differs only in case",
    });
  }

  /** Finds a table or view by its stored name. */
  stored(name: string): Relation | undefined {
    return this.#contents.views.find((view) => view.definition?.name === name);
  }

  /** An exact match in any of the schemas wins over a case-insensitive match. */
  #relation(name: Name, schemas: readonly string[]): Relation | undefined {
    const { views, byOid, oids, sequenceBy, counters } = this.#contents;
    for (const schema of schemas) {
      const oid = oids.get(keyOf(schema, name.text)) ?? 0;
      const exact = byOid.get(oid) ?? catalogRelation(schema, name.text, counters);
      if (exact !== undefined) return exact;
      const sequence = sequenceBy.get(oid);
      if (sequence !== undefined) return sequenceRelation(sequence, oid, counters);
    }
    for (const schema of schemas) {
      const titles = views
        .filter((view) => (view.schema ?? "public") === schema)
        .map((view) => ({ name: unqualifiedName(view), view }));
      const similar = oneNamed(titles, name);
      if (similar !== undefined) return similar.view;
    }
    return undefined;
  }

  /**
   * The OID of the relation, index or sequence with exactly this name in the first schema that has
   * one.
   */
  #oidIn(schemas: readonly string[], localName: string): number | undefined {
    const { oids } = this.#contents;
    const schema = schemas.find((one) => oids.has(keyOf(one, localName)));
    return schema === undefined ? undefined : oids.get(keyOf(schema, localName));
  }

  /** Generates the rows of a system catalog. */
  *rows(table: string, session: Pick<CatalogSource, "database" | "user" | "settings">) {
    const [schema, name] = table.split(".") as [string, string];
    const found = catalogTable(schema, name);
    const make = CATALOG_ROWS[table];
    if (found === undefined || make === undefined) return;
    for (const row of make({ ...session, ...this.#source() }) as Iterable<Row>)
      yield toCells(found, row);
  }

  #source() {
    const { byOid, objects, schemas, userSchemas, sequences } = this.#contents;
    const views = [...byOid].map(([oid, view]) => ({ oid, view }));
    return { views, objects: [...objects.values()], schemas, userSchemas, sequences, naming: this };
  }

  displayName(relation: RelationName): string {
    const name = unqualifiedName(relation);
    const isVisible =
      this.#oidIn(this.searchPath, name) === this.#contents.oids.get(keyOf(relation.schema, name));
    return isVisible ? identifier(name) : qualifiedName(relation);
  }

  nameOf(type: SqlType, oid: number): string {
    if (oid === 0) return "-";
    if (type === "regtype") {
      const pseudo = pseudoTypeOfOid(oid);
      if (pseudo !== undefined) return pseudo.displayName;
      const known = typeOfOid(oid);
      if (known === "unknown") return known;
      return known === undefined ? String(oid) : typeInfo(known).displayName;
    }
    if (type === "regnamespace")
      return [...this.#contents.schemas].find(([, known]) => known === oid)?.[0] ?? String(oid);
    if (type === "regproc")
      return (
        Object.entries(ARRAY_FUNCTION_OIDS).find(([, known]) => known === oid)?.[0] ?? String(oid)
      );
    if (type !== "regclass") return String(oid);
    const { byOid, objects, sequenceBy } = this.#contents;
    const object = objects.get(oid);
    const schema = object?.table.schema;
    const index =
      object?.kind === "index" ? { name: storedName(schema, object.name), schema } : undefined;
    const relation = byOid.get(oid) ?? sequenceBy.get(oid) ?? index;
    return relation === undefined
      ? (CATALOG_NAMES.get(oid) ?? String(oid))
      : this.displayName(relation);
  }

  /**
   * Returns the OID of the named type, schema or relation, for a cast such as `::regclass`.
   * @throws SqlError if no object has the name
   */
  oidOf(type: SqlType, text: string): number {
    const { last, schema } = splitName(text);
    const name = unquoted(last);
    if (type === "regtype") {
      const pseudo = pseudoTypeNamed(name);
      if (pseudo !== undefined) return pseudo.oid;
      const isList = name.startsWith("_") || name.endsWith("[]");
      const known = typeDisplayedAs(isList ? name.replace(/^_|\[\]$/g, "") : name);
      if (known !== undefined) return typeInfo(isList ? `${known}[]` : known).oid;
      const schemas = schema === undefined ? this.searchPath : [schema];
      if (this.#oidIn(schemas, name.replace(/\[\]$/, "")) !== undefined)
        throw unsupported(`The row type of ${text}`);
      throw new SqlError("42704", `type "${text}" does not exist`);
    }
    if (type === "regnamespace") {
      const known = this.#contents.schemas.get(name);
      if (known !== undefined) return known;
      throw new SqlError("3F000", `schema "${text}" does not exist`);
    }
    if (type === "regclass") {
      const spelled = last.startsWith('"') ? { text: name } : { text: name, raw: last };
      const schemas = schema === undefined ? this.searchPath : [schema];
      const oid =
        this.#oidIn(schemas, name) ??
        this.#relation(spelled, schemas)?.oid ??
        CATALOG_OIDS.get(name);
      if (oid !== undefined) return oid;
      throw new SqlError("42P01", `relation "${text}" does not exist`);
    }
    if (type === "regproc" && Object.hasOwn(ARRAY_FUNCTION_OIDS, name))
      return ARRAY_FUNCTION_OIDS[name as keyof typeof ARRAY_FUNCTION_OIDS];
    throw new SqlError("42704", `"${text}" does not exist`);
  }

  /**
   * The name of a column's sequence, as `nextval` accepts it.
   * @throws SqlError if the table or column does not exist
   */
  sequenceOfColumn(table: string, column: string): string | undefined {
    const oid = this.oidOf("regclass", table);
    const known = this.#contents.byOid.get(oid);
    const ordinal = known?.columns.findIndex(({ name }) => name === column) ?? -1;
    if (ordinal < 0) {
      const message = `column "${column}" of relation "${known?.name ?? table}" does not exist`;
      throw new SqlError("42703", message);
    }
    const owned = this.sequences.find(
      ({ owner }) => owner?.table === known?.table && owner?.ordinal === ordinal,
    );
    return owned && qualifiedName(owned);
  }

  /** @throws SqlError `42P01` for an unknown name */
  describe(reference: number | string): RelationInfo | undefined {
    if (typeof reference === "number") return this.#describeOid(reference);
    // System views have no OID.
    const { last, schema } = splitName(reference);
    const name = unquoted(last);
    const isHidden = schema === undefined && this.#oidIn(this.searchPath, name) !== undefined;
    const system = isHidden ? undefined : catalogTable(schema ?? "pg_catalog", name);
    if (system !== undefined) return { kind: "built-in", columns: system.columns };
    return this.#describeOid(this.oidOf("regclass", reference));
  }

  #describeOid(oid: number): RelationInfo | undefined {
    const { byOid, objects, sequenceBy, counters } = this.#contents;
    const object = objects.get(oid);
    if (object?.kind === "index" && object.index)
      return { kind: "index", columns: [], btrees: indexBtrees(object.table, object.index) };
    const sequence = sequenceBy.get(oid);
    if (sequence !== undefined)
      return { kind: "sequence", columns: sequenceRelation(sequence, oid, counters).columns };
    const relation = byOid.get(oid);
    if (relation !== undefined) {
      const { table, view, columns } = relation;
      if (table !== undefined) return { kind: "table", columns, btrees: tableBtrees(table) };
      return { kind: view ? "view" : "built-in", columns };
    }
    const name = CATALOG_NAMES.get(oid);
    if (name === undefined) return undefined;
    return { kind: "built-in", columns: catalogTable("pg_catalog", name)?.columns ?? [] };
  }

  get sequences(): readonly Sequence[] {
    return this.#contents.sequences.map(({ sequence }) => sequence);
  }

  /**
   * Resolves the argument of `nextval`: the name of a sequence, or its id.
   * @throws SqlError `42P01` or `42809` if there is no such sequence
   */
  sequenceOf(name: string): Sequence {
    const sequence = this.sequenceNamed(name);
    if (sequence !== undefined) return sequence;
    this.oidOf("regclass", name);
    throw new SqlError("42809", `"${name}" is not a sequence`);
  }

  /** @returns the name of a sequence with its schema; undefined if there is no such sequence */
  qualifiedSequence(name: string): string | undefined {
    const sequence = this.sequenceNamed(name);
    return sequence && qualifiedName(sequence);
  }

  sequenceNamed(text: string): Sequence | undefined {
    const { sequenceBy } = this.#contents;
    if (sequenceBy.has(text)) return sequenceBy.get(text);
    const { last, schema } = splitName(text);
    const schemas = schema === undefined ? this.searchPath : [schema];
    const oid = this.#oidIn(schemas, unquoted(last)) ?? this.#oidIn(schemas, last);
    if (oid !== undefined) return sequenceBy.get(oid);
    if (schema !== undefined || !["public", ""].includes(this.searchPath.join())) return undefined;
    // Earlier releases stored column defaults with unqualified sequence names, so search all
    // schemas and accept a unique match.
    const [only, ...others] = this.sequences.filter((one) => unqualifiedName(one) === last);
    return others.length === 0 ? only : undefined;
  }

  /** `last_value` and `is_called`, given the stored state of the sequence. */
  lastValue(id: string, data: string | null) {
    return lastValueOf(this.sequenceOf(id), data);
  }

  /**
   * Returns the `COMMENT ON` text of an object or column, if it has one.
   * @param column - from 1; 0 for the comment on the object itself
   */
  comment(oid: number, column: number, catalog?: string): string | undefined {
    this.#comments ??= new Map(
      Array.from(descriptions(this.#source()), (row) => [`${row.objoid} ${row.objsubid}`, row]),
    );
    const row = this.#comments.get(`${oid} ${column}`);
    const isListed = catalog === undefined || row?.classoid === CATALOG_OIDS.get(catalog);
    return isListed ? row?.description : undefined;
  }

  /** The definition of an index or constraint. With `column` (from 1), only that key. */
  objectDefinition(oid: number, column = 0): string | undefined {
    const object = this.#contents.objects.get(oid);
    if (object === undefined) return undefined;
    if (column > 0) return indexColumn(object, column);
    const { kind, index } = object;
    return kind === "index" && index
      ? indexDefinition(object, index)
      : constraintDefinition(object, this);
  }

  viewDefinition(oid: number): string | undefined {
    const view = this.#contents.byOid.get(oid);
    if (view === undefined || view.table !== undefined) return undefined;
    if (view.view !== undefined) return viewText(view, this);
    if (view.name === "nodes" || view.name === "edges") return ` SELECT ${view.name} of the graph;`;
    return ` SELECT nodes with this label, and their properties;`;
  }
}

/** The last part keeps its original spelling, including quotes. */
function splitName(text: string): { readonly last: string; readonly schema: string | undefined } {
  const objects = text.match(/"(?:[^"]|"")*"|[^.]+/g) ?? [];
  const schema = objects.at(-2);
  return { last: objects.at(-1) ?? "", schema: schema && unquoted(schema) };
}

const unquoted = (name: string) =>
  name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name.toLowerCase();

function catalogRelation(
  schema: string,
  name: string,
  counters: CounterStorage,
): Relation | undefined {
  const table = catalogTable(schema, name);
  if (table === undefined) return undefined;
  const list = table.columns.map((_, at) => `c${at + 1}`).join(", ");
  const sql =
    table === ACTIVITY_TABLE
      ? ACTIVITY_SQL
      : name === "pg_sequences"
        ? sequencesViewSql(counters)
        : `SELECT ${list} FROM _catalog(${quoteText(`${schema}.${name}`)})`;
  const oid = CATALOG_OIDS.get(name);
  const catalogSchema = schema === "pg_catalog" ? undefined : schema;
  return { name, columns: table.columns, sql, keys: [], isWatched: false, oid, catalogSchema };
}
