import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { isCanonicalInteger } from "../csv/numbers.ts";
import { KeyMap } from "../key-map.ts";
import { cypherName } from "../quoting.ts";
import { parseText } from "../typed-text.ts";
import { ALL, type EntityKey, keyName, keyText, keyValues, valueText } from "./entity-key.ts";
import type { Put } from "./graph-input.ts";
import type { ImportRun } from "./import-run.ts";

export type StoredEntity = readonly [
  id: string,
  labels: readonly string[],
  from?: string,
  to?: string,
];

export interface Lookup {
  readonly key: EntityKey;
  readonly put: Put;
}

type Access = "empty" | "start node" | "index" | "scan";

/**
 * Finds stored entities by a key. Relationships are read from their start nodes, and other keys are
 * looked up in an index. Without one, the label is scanned once, rather than once for each batch.
 */
export class StoredIndex {
  readonly #run: ImportRun;
  readonly #entries = new KeyMap();
  readonly #access = new Map<string, Access>();

  constructor(run: ImportRun) {
    this.#run = run;
  }

  /** Call before `find`. */
  async load(lookups: readonly Lookup[]): Promise<void> {
    const groups = new Map<string, Lookup[]>();
    for (const lookup of lookups) {
      const name = `${lookup.put.op} ${keyName(lookup.key)}`;
      if (groups.get(name)?.push(lookup) === undefined) groups.set(name, [lookup]);
    }
    for (const [name, group] of groups) await this.#loadGroup(name, group);
  }

  /** @param at - selects among the entities that have this `keyText` */
  find(text: string, at: number): StoredEntity | undefined {
    const entry = this.#entries.get(`${at} ${text}`);
    return entry === undefined ? undefined : JSON.parse(entry);
  }

  close(): void {
    this.#entries.close();
  }

  async #loadGroup(name: string, group: readonly Lookup[]): Promise<void> {
    const first = group[0] as Lookup;
    const { key, put } = first;
    const match = `MATCH ${patternOf(first)}`;
    const read = (clauses: string, rows: JsonValue[] = []) =>
      this.#read(name, first, clauses, rows);
    if (!this.#access.has(name)) {
      this.#access.set(name, await this.#chooseAccess(key, put, match));
      if (this.#access.get(name) === "scan") await read(match);
    }
    const access = this.#access.get(name);
    if (access === "start node") {
      const starts = group.flatMap((one) => (one.put.op === "put_edge" ? one.put.from : []));
      const rows = starts.filter((id) => this.#entries.increment(`start ${name} ${id}`) === 0);
      if (rows.length > 0)
        await read(`UNWIND $rows AS row MATCH (a) WHERE elementId(a) = row ${match}`, rows);
    } else if (access === "index") {
      const tests = key.properties.map((one, at) => `e.${cypherName(one)} = row[${at}]`);
      const rows = group.flatMap((one) => typeVariants(keyValues(key, one.put)));
      await read(`UNWIND $rows AS row ${match} WHERE ${tests.join(" AND ")}`, rows);
    }
  }

  async #chooseAccess(
    { label, properties }: EntityKey,
    { op }: Put,
    match: string,
  ): Promise<Access> {
    if ((await this.#run.query(`${match} RETURN 1 LIMIT 1`)).length === 0) return "empty";
    if (op === "put_edge" && properties.includes("from")) return "start node";
    const indexes = await this.#run.query(
      `SHOW INDEXES YIELD type, state, entityType, labelsOrTypes, properties
       WHERE type = 'RANGE' AND state = 'ONLINE' AND entityType = $entity AND labelsOrTypes = [$label]
       RETURN properties`,
      { label, entity: op === "put_node" ? "NODE" : "RELATIONSHIP" },
    );
    const sorted = (names: readonly string[]) => [...names].sort().join();
    return indexes.some(([names]) => sorted(names as string[]) === sorted(properties))
      ? "index"
      : "scan";
  }

  #read(
    name: string,
    { key, put: { op } }: Lookup,
    clauses: string,
    rows: JsonValue[],
  ): Promise<void> {
    const values = key.properties.includes(ALL)
      ? "properties(e)"
      : `e {${key.properties.map((one) => `.${cypherName(one)}`).join(", ")}}`;
    const shape = op === "put_edge" ? "[], elementId(a), elementId(b)" : "labels(e)";
    const statement = {
      text: `${clauses} RETURN ${values}, elementId(e), ${shape}`,
      parameters: { rows },
    };
    return this.#run.scan(statement, ([properties, ...entity]) => {
      const [id, , from, to] = entity as unknown as StoredEntity;
      const text = keyText(key, { op, id, from, to, properties: properties as JsonObject } as Put);
      if (text === undefined || this.#entries.increment(`seen ${name} ${id}`) > 0) return;
      this.#entries.set(`${this.#entries.increment(text)} ${text}`, JSON.stringify(entity));
    });
  }
}

function patternOf({ key: { label }, put }: Lookup): string {
  const entity = label === "" ? "e" : `e:${cypherName(label)}`;
  return put.op === "put_node" ? `(${entity})` : `(a)-[${entity}]->(b)`;
}

/** An index distinguishes 1 from "1", so it is searched for each combination of them. */
function typeVariants([value, ...rest]: readonly JsonValue[]): JsonValue[][] {
  if (value === undefined) return [[]];
  const text = valueText(value);
  const variants = new Set([value, text]);
  if (isCanonicalInteger(text)) variants.add(parseText(text, "long", {}));
  else if (/^-?\d+\.\d+$/.test(text)) variants.add(Number(text));
  else if (/^\d{4}-\d\d-\d\d$/.test(text) && new Date(text).toJSON()?.startsWith(text))
    variants.add({ $date: text });
  return typeVariants(rest).flatMap((others) => [...variants].map((one) => [one, ...others]));
}
