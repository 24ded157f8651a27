/** The catalogs from which `pg_dump` decides what to dump, and in which order. */
import { sequenceCallsIn } from "../tables/sequence.ts";
import { CATALOG_OIDS, GRAPH_EXTENSION_OID, PG_CATALOG_OID, USER_OID } from "./oids.ts";
import type { CatalogSource } from "./source.ts";
import { columnDefaults, supportingIndex } from "./table-objects.ts";
import type { Row } from "./tables.ts";

type Address = readonly [catalog: string, oid: number, column?: number];

const dependency = (object: Address, referenced: Address, deptype: "n" | "a" | "i" | "e"): Row => ({
  classid: CATALOG_OIDS.get(object[0]) as number,
  objid: object[1],
  objsubid: object[2] ?? 0,
  refclassid: CATALOG_OIDS.get(referenced[0]) as number,
  refobjid: referenced[1],
  refobjsubid: referenced[2] ?? 0,
  deptype,
});

/** The views of the graph belong to a built-in extension, so that a dump leaves them out. */
export const extensions = (): readonly Row[] => [
  {
    oid: GRAPH_EXTENSION_OID,
    extname: "graph",
    extowner: USER_OID,
    extnamespace: PG_CATALOG_OID,
    extversion: "1.0",
  },
];

/** `pg_rewrite`: the rule of a view, which shares its OID. */
export const viewRules = ({ views }: CatalogSource): readonly Row[] =>
  views
    .filter(({ view }) => view.view !== undefined)
    .map(({ oid }) => ({
      oid,
      rulename: "_RETURN",
      ev_class: oid,
      ev_type: "1",
      ev_enabled: "O",
      is_instead: true,
    }));

/** `pg_depend` */
export function* dependencies(source: CatalogSource): Iterable<Row> {
  const { views, sequences, naming } = source;
  const oids = new Map(views.map(({ oid, view }) => [view.name, oid]));
  const sequenceOids = new Map<unknown, number>(
    sequences.map(({ oid, sequence }) => [sequence, oid]),
  );
  for (const { oid, sequence } of sequences) {
    const { owner, isIdentity } = sequence;
    if (owner === undefined) continue;
    const column = ["pg_class", oids.get(owner.table.name) as number, owner.ordinal + 1] as const;
    yield dependency(["pg_class", oid], column, isIdentity ? "i" : "a");
  }
  for (const { oid, tableOid, number, column } of columnDefaults(source)) {
    yield dependency(["pg_attrdef", oid], ["pg_class", tableOid, number], "a");
    for (const name of [
      column.sequence ?? [],
      sequenceCallsIn(column.default).map((call) => call.name),
    ].flat()) {
      const called = sequenceOids.get(naming.sequenceNamed(name));
      if (called !== undefined) yield dependency(["pg_attrdef", oid], ["pg_class", called], "n");
    }
  }
  for (const { oid, view } of views)
    if (view.isGraph)
      yield dependency(["pg_class", oid], ["pg_extension", GRAPH_EXTENSION_OID], "e");
  yield* viewDependencies(source, oids);
  yield* keyDependencies(source);
}

/** An index belongs to its key, and a foreign key needs the index that it references. */
function* keyDependencies({ objects }: CatalogSource): Iterable<Row> {
  for (const object of objects.filter(({ kind }) => kind === "constraint")) {
    const index = supportingIndex(object, objects);
    if (index === undefined) continue;
    const [own, other] = [
      ["pg_constraint", object.oid],
      ["pg_class", index.oid],
    ] as const;
    yield object.foreign ? dependency(own, other, "n") : dependency(other, own, "i");
  }
}

function* viewDependencies(
  { views, objects }: CatalogSource,
  oids: ReadonlyMap<string, number>,
): Iterable<Row> {
  for (const { oid, view } of views) {
    const { text, dependencies: used } = view.definition?.view ?? {};
    if (text === undefined || used === undefined) continue;
    const rule = ["pg_rewrite", oid] as const;
    yield dependency(rule, ["pg_class", oid], "i");
    for (const name of used) yield dependency(rule, ["pg_class", oids.get(name) ?? 0], "n");
    // GROUP BY may rely on a primary key, which a dump adds after the data.
    if (!/\bgroup\s+by\b/i.test(text)) continue;
    for (const { oid: key, kind, isPrimary, table } of objects)
      if (kind === "constraint" && isPrimary && used.includes(table.name))
        yield dependency(rule, ["pg_constraint", key], "n");
  }
}
