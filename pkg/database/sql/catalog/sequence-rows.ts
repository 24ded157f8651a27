/** Sequences as relations, and their rows in the system catalogs. */
import type { Relation } from "../compile/relations.ts";
import { quoteText } from "../compile/typed.ts";
import { SEQUENCES, schemaDefinition, unqualifiedName } from "../tables/definition.ts";
import { targetRelation } from "../tables/relation.ts";
import type { Sequence } from "../tables/sequence.ts";
import { typeInfo } from "../types/types.ts";
import { USER_OID } from "./oids.ts";
import type { CatalogSource, CounterStorage } from "./source.ts";
import type { Row } from "./tables.ts";

export const SEQUENCE_COLUMNS = [
  { name: "last_value", type: "int8" },
  { name: "log_cnt", type: "int8" },
  { name: "is_called", type: "bool" },
] as const;

/**
 * An SQLite expression for the stored state of a counter, or an empty string if it has none.
 * @param key - an SQLite expression
 */
function stateSql(key: string, { exists, isChanged }: CounterStorage): string {
  if (!exists && !isChanged) return "''";
  const { sql } = targetRelation({ ...schemaDefinition(""), keyspace: SEQUENCES }, isChanged);
  return `coalesce((SELECT state.c2 FROM (${sql}) state WHERE state.c1 = ${key}), '')`;
}

export function sequenceRelation(
  sequence: Sequence,
  oid: number,
  storage: CounterStorage,
): Relation {
  const { name, schema, id, counter } = sequence;
  const state = `${quoteText(id)}, ${stateSql(quoteText(counter.key), storage)}`;
  const sql = `SELECT _last_value(${state}) AS c1, 0 AS c2, _is_called(${state}) AS c3`;
  return { name, schema, columns: SEQUENCE_COLUMNS, sql, keys: [], isWatched: false, oid };
}

/** The query of `pg_sequences`, whose generated rows carry two more cells: the id and the state's key. */
export function sequencesViewSql(storage: CounterStorage): string {
  const state = `s.c12, ${stateSql("s.c13", storage)}`;
  const fixed = Array.from({ length: 10 }, (_, at) => `c${at + 1}`).join(", ");
  return `SELECT ${fixed}, iif(_is_called(${state}), _last_value(${state}), NULL) AS c11
    FROM _catalog('pg_catalog.pg_sequences') s`;
}

export const sequenceClasses = ({ sequences, schemas }: CatalogSource): readonly Row[] =>
  sequences.map(({ oid, sequence }) => ({
    oid,
    relname: unqualifiedName(sequence),
    relnamespace: schemas.get(sequence.schema ?? "public") as number,
    relowner: USER_OID,
    relkind: "S",
    relpersistence: "p",
    relreplident: "n",
    relnatts: SEQUENCE_COLUMNS.length,
    relispopulated: true,
    relpages: 1,
    reltuples: 1,
  }));

export const sequenceParameters = ({ sequences }: CatalogSource): readonly Row[] =>
  sequences.map(({ oid, sequence: { options } }) => ({
    seqrelid: oid,
    seqtypid: typeInfo(options.type).oid,
    seqstart: BigInt(options.start),
    seqincrement: BigInt(options.increment),
    seqmin: BigInt(options.min),
    seqmax: BigInt(options.max),
    seqcache: BigInt(options.cache),
    seqcycle: options.isCyclic,
  }));

export const sequencesView = ({ sequences, user }: CatalogSource): readonly Row[] =>
  sequences.map(({ sequence, sequence: { options } }) => ({
    schemaname: sequence.schema ?? "public",
    sequencename: unqualifiedName(sequence),
    sequenceowner: user,
    data_type: typeInfo(options.type).oid,
    start_value: BigInt(options.start),
    min_value: BigInt(options.min),
    max_value: BigInt(options.max),
    increment_by: BigInt(options.increment),
    cycle: options.isCyclic,
    cache_size: BigInt(options.cache),
    hidden: [sequence.id, sequence.counter.key],
  }));

/** As in PostgreSQL, the sequences of identity columns are omitted. */
export const informationSequences = ({ sequences, database }: CatalogSource): readonly Row[] =>
  sequences
    .filter(({ sequence }) => !sequence.isIdentity)
    .map(({ sequence, sequence: { options } }) => ({
      sequence_catalog: database,
      sequence_schema: sequence.schema ?? "public",
      sequence_name: unqualifiedName(sequence),
      data_type: typeInfo(options.type).displayName,
      numeric_precision: typeInfo(options.type).size * 8,
      numeric_precision_radix: 2,
      numeric_scale: 0,
      start_value: options.start,
      minimum_value: options.min,
      maximum_value: options.max,
      increment: options.increment,
      cycle_option: options.isCyclic ? "YES" : "NO",
    }));
