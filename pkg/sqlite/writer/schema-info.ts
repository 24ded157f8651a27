import {
  type ColumnInfo,
  describeObject,
  ROWID_MAX,
  type StoredTable,
  schemaObjects,
  storedTables,
} from "../catalog.js";
import type { Connection, Statement } from "../connection.js";
import { notReplicable } from "../errors.js";
import { callsChanges, targetsOf, usesFail } from "../sql/classify.js";
import { quoteName, tokenize } from "../sql/tokens.js";
import type { ParsedObject } from "./clock-guards.js";

/** What the writer must know about the application's schema. Valid until the schema changes. */
export class SchemaInfo {
  readonly objects: readonly ParsedObject[];
  readonly hasDeferredKeys: boolean;
  readonly hasAutoincrement: boolean;
  readonly hasVirtualTables: boolean;
  readonly callsChanges: boolean;
  readonly usesFail: boolean;
  readonly #connection: Connection;
  /** The tables in which SQLite chooses rowids at random once the largest rowid is used. */
  readonly #tables: readonly StoredTable[];
  /** The tables whose rowids a trigger or a foreign key action can set. */
  readonly #indirectTargets: readonly string[];
  readonly #probes = new Map<string, Statement>();

  constructor(connection: Connection) {
    this.#connection = connection;
    this.objects = schemaObjects(connection).map((one) => ({ ...one, tokens: tokenize(one.sql) }));
    const autoincrement = this.#tablesWith("autoincrement");
    this.hasAutoincrement = autoincrement.length > 0;
    this.hasVirtualTables = this.objects.some(({ tokens }) => tokens[1]?.word === "virtual");
    this.hasDeferredKeys = this.#tablesWith("deferred").length > 0;
    this.callsChanges = this.objects.some(({ tokens }) => callsChanges(tokens));
    this.usesFail = this.objects.some(({ tokens }) => usesFail(tokens));
    this.#tables = storedTables(connection).filter(
      ({ name, rowid }) => rowid !== undefined && !autoincrement.includes(name),
    );
    this.#indirectTargets = [
      ...this.objects.flatMap(({ type, tokens }) => (type === "trigger" ? targetsOf(tokens) : [])),
      ...this.#tablesWith("references").filter((table) => this.#inheritsKey(table)),
    ];
  }

  /** Returns a check that no table which a statement with these targets writes has that rowid. */
  rowidCheck(targets: readonly string[]): () => void {
    const names = [...targets, ...this.#indirectTargets].map((name) => name.toLowerCase());
    const probes = this.#tables
      .filter(({ name }) => {
        const owner = name.replace(/_(content|docsize|rowid)$/, "");
        return names.includes(name.toLowerCase()) || names.includes(owner.toLowerCase());
      })
      .map((table) => ({ name: table.name, probe: this.#probe(table) }));
    return () => {
      for (const { name, probe } of probes) {
        if (probe.get() === undefined) continue;
        throw notReplicable(
          `rowid ${ROWID_MAX} in table ${name}`,
          "SQLite would choose later rowids at random; use a smaller key, or WITHOUT ROWID",
        );
      }
    };
  }

  #probe({ name, rowid }: StoredTable): Statement {
    const sql = `SELECT 1 FROM main.${quoteName(name)} WHERE ${rowid} = ${ROWID_MAX}`;
    const probe = this.#probes.get(name) ?? this.#connection.prepare(sql);
    this.#probes.set(name, probe);
    return probe;
  }

  #tablesWith(keyword: string): string[] {
    return this.objects
      .filter(({ type, tokens }) => type === "table" && tokens.some(({ word }) => word === keyword))
      .map(({ name }) => name);
  }

  #inheritsKey(table: string): boolean {
    type ForeignKey = Record<"from" | "on_update" | "on_delete", string>;
    const columns = describeObject<ColumnInfo>(this.#connection, "table_xinfo", table);
    const key = columns.filter(({ pk }) => pk > 0);
    return describeObject<ForeignKey>(this.#connection, "foreign_key_list", table).some(
      ({ from, on_update, on_delete }) =>
        key.length === 1 &&
        from === key[0]?.name &&
        (on_update !== "NO ACTION" || on_delete === "SET DEFAULT"),
    );
  }
}
