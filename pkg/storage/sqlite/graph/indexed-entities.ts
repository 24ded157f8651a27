/** Reads the nodes or relationships that an index covers, for its backfill. */

import type { JsonObject } from "../../../base/index.ts";
import { isOnRelationships } from "../../index/definitions.ts";
import { limitedBy, type Statement } from "../connection.ts";
import { propertiesText, type StoredProperties } from "./stored-properties.ts";
import { labelKey, typeKey } from "./tokens.ts";

type Index = { readonly label: string; readonly property: string };

export interface ScannedEntity {
  readonly key: number;
  readonly id: string;
  /** Null for a relationship of another type. */
  readonly properties: StoredProperties | null;
}

const LABELED = `node_labels WHERE label = ${labelKey("@label")}`;

const NODES = {
  scan: `SELECT n.key, n.id, n.properties FROM node_labels l JOIN nodes n ON n.key = l.node
         WHERE l.label = ${labelKey("@label")} AND l.node_id > @after ORDER BY l.node_id`,
  one: `SELECT key, id, properties FROM nodes n
        WHERE id = @id AND EXISTS (SELECT 1 FROM ${LABELED} AND node = n.key)`,
  count: `SELECT count(*) FROM ${LABELED}`,
  scanLength: `SELECT count(*) FROM (SELECT 1 FROM ${LABELED} ${limitedBy("@limit")})`,
};

/**
 * No SQLite index orders one type by id. The scan therefore returns the relationships of all types,
 * so that a step of the backfill is bounded even if the type is rare.
 */
const RELATIONSHIPS: typeof NODES = {
  scan: `SELECT key, id, CASE WHEN type = @label THEN properties END AS properties FROM edges
         WHERE id > @after ORDER BY id`,
  one: "SELECT key, id, properties FROM edges WHERE id = @id AND type = @label",
  count: `SELECT count(*) FROM edges WHERE token = ${typeKey("@label")}`,
  scanLength: `SELECT count(*) FROM (SELECT 1 FROM edges ${limitedBy("@limit")})`,
};

export class IndexedEntities {
  readonly #prepared: (sql: string) => Statement;

  constructor(prepared: (sql: string) => Statement) {
    this.#prepared = prepared;
  }

  /** Ordered by id. */
  scan(index: Index, after: string): Iterable<ScannedEntity> {
    const { label } = index;
    return this.#statement(index, "scan").iterate({ label, after }) as Iterable<ScannedEntity>;
  }

  /** @returns undefined if the entity does not exist, or the index does not cover it */
  one(index: Index, id: string): { key: number; properties: JsonObject } | undefined {
    const row = this.#statement(index, "one").get({ label: index.label, id }) as
      | { readonly key: number; readonly properties: StoredProperties }
      | undefined;
    return row && { key: row.key, properties: JSON.parse(propertiesText(row.properties)) };
  }

  count(index: Index): number {
    return this.#statement(index, "count").pluck().get({ label: index.label }) as number;
  }

  /** Whether a complete scan returns fewer than `limit` rows. */
  isScanShorter(index: Index, limit: number): boolean {
    const length = this.#statement(index, "scanLength").pluck().get({ label: index.label, limit });
    return (length as number) < limit;
  }

  #statement(index: Index, name: keyof typeof NODES): Statement {
    return this.#prepared((isOnRelationships(index) ? RELATIONSHIPS : NODES)[name]);
  }
}
