import { notReplicable } from "../errors.ts";
import {
  type ColumnInfo,
  describeObject,
  describeTable,
  ROWID_MAX,
  type SchemaObject,
  schemaObjects,
} from "../file/catalog.ts";
import type { Connection, Statement } from "../file/connection.ts";
import { callsChanges, targetsOf, usesFail } from "../sql/classify.ts";
import { quoteName, tokenize } from "../sql/tokens.ts";
import { clockChecksOf, type ParsedObject } from "./clock-guards.ts";

/** Everything here follows from the object's SQL text, so it outlives changes of other objects. */
interface AnalyzedObject extends ParsedObject {
  readonly hasAutoincrement: boolean;
  readonly hasDeferredKeys: boolean;
  readonly callsChanges: boolean;
  readonly usesFail: boolean;
  /** The tables whose rowids this trigger, or this table's foreign key action, can set. */
  readonly indirectTargets: readonly string[];
}

/** What the writer must know about the application's schema. Valid until the schema changes. */
export class SchemaInfo {
  readonly objects: readonly AnalyzedObject[];
  readonly hasDeferredKeys: boolean;
  readonly hasAutoincrement: boolean;
  readonly hasVirtualTables: boolean;
  readonly callsChanges: boolean;
  readonly usesFail: boolean;
  readonly #connection: Connection;
  /** The tables in which SQLite may choose rowids at random once the largest rowid is used. */
  #tables: readonly string[] | undefined;
  /** Undefined for a table without rowids. */
  readonly #probes = new Map<string, Statement | undefined>();

  /** @param previous - an earlier schema, whose unchanged objects are not analyzed again */
  constructor(connection: Connection, previous?: SchemaInfo) {
    const known = new Map(previous?.objects.map((one) => [one.sql, one]));
    this.#connection = connection;
    this.objects = schemaObjects(connection).map((one) => {
      const same = known.get(one.sql);
      return same?.tableName === one.tableName ? same : analyze(connection, one);
    });
    this.hasAutoincrement = this.objects.some((one) => one.hasAutoincrement);
    this.hasVirtualTables = this.objects.some(isVirtual);
    this.hasDeferredKeys = this.objects.some((one) => one.hasDeferredKeys);
    this.callsChanges = this.objects.some((one) => one.callsChanges);
    this.usesFail = this.objects.some((one) => one.usesFail);
  }

  /** Returns a check that no table which a statement with these targets writes has that rowid. */
  rowidCheck(targets: readonly string[]): () => void {
    const indirect = this.objects.flatMap((one) => one.indirectTargets);
    const names = [...targets, ...indirect].map((name) => name.toLowerCase());
    this.#tables ??= this.#tablesWithoutAutoincrement();
    const probes = this.#tables
      .filter((name) => {
        const owner = name.replace(/_(content|docsize|rowid)$/, "");
        return names.includes(name.toLowerCase()) || names.includes(owner.toLowerCase());
      })
      .map((name) => ({ name, probe: this.#probe(name) }));
    return () => {
      for (const { name, probe } of probes) {
        if (probe?.get() === undefined) continue;
        throw notReplicable(
          `rowid ${ROWID_MAX} in table ${name}`,
          "SQLite would choose later rowids at random; use a smaller key, or WITHOUT ROWID",
        );
      }
    };
  }

  /** Whether a statement that counts no changed row may still have run a trigger. */
  mayTriggerWithoutChanges(sql: string): boolean {
    return this.objects.some(
      ({ type, tokens, tableName }) =>
        type === "trigger" &&
        !tokens.some(({ word }) => word === "after") &&
        tokenize(sql).some(({ name }) => name === tableName.toLowerCase()),
    );
  }

  #tablesWithoutAutoincrement(): string[] {
    return this.objects
      .filter((one) => one.type === "table" && !one.hasAutoincrement && !isVirtual(one))
      .map(({ name }) => name);
  }

  #probe(name: string): Statement | undefined {
    if (!this.#probes.has(name)) {
      const { rowid } = describeTable(this.#connection, name);
      const sql = `SELECT 1 FROM main.${quoteName(name)} WHERE ${rowid} = ${ROWID_MAX}`;
      this.#probes.set(name, rowid === undefined ? undefined : this.#connection.prepare(sql));
    }
    return this.#probes.get(name);
  }
}

function isVirtual({ tokens }: ParsedObject): boolean {
  return tokens[1]?.word === "virtual";
}

function analyze(connection: Connection, object: SchemaObject): AnalyzedObject {
  const { type, name, tableName, sql } = object;
  const tokens = tokenize(sql);
  const has = (keyword: string): boolean =>
    type === "table" && tokens.some(({ word }) => word === keyword);
  const ownKey = has("references") && inheritsKey(connection, name) ? [name] : [];
  return {
    type,
    name,
    tableName,
    sql,
    tokens,
    clockChecks: clockChecksOf(object, tokens),
    hasAutoincrement: has("autoincrement"),
    hasDeferredKeys: has("deferred"),
    callsChanges: callsChanges(tokens),
    usesFail: usesFail(tokens),
    indirectTargets: type === "trigger" ? targetsOf(tokens) : ownKey,
  };
}

function inheritsKey(connection: Connection, table: string): boolean {
  type ForeignKey = Record<"from" | "on_update" | "on_delete", string>;
  const columns = describeObject<ColumnInfo>(connection, "table_xinfo", table);
  const key = columns.filter(({ pk }) => pk > 0);
  return describeObject<ForeignKey>(connection, "foreign_key_list", table).some(
    ({ from, on_update, on_delete }) =>
      key.length === 1 &&
      from === key[0]?.name &&
      (on_update !== "NO ACTION" || on_delete === "SET DEFAULT"),
  );
}
