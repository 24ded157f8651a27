import { sh } from "../../../base/shell.ts";
import { storedName } from "../../../storage/values/stored.ts";
import { shown, usageError } from "../errors.ts";
import { KeyMap } from "../key-map.ts";
import { alternativeId, isOfOtherGroup, isReadFrom } from "./element-ids.ts";
import {
  covers,
  declaredKeys,
  type EntityKey,
  hasSameKey,
  keyName,
  keyText,
  valueText,
} from "./entity-key.ts";
import { existingIds, type KeyedRecord, readProperty, readStored } from "./existing-entities.ts";
import {
  type EntityKind,
  type EntityRecord,
  type GraphInput,
  NO_ID,
  type NodeGroup,
  prefixOf,
} from "./graph-input.ts";
import type { ImportRun } from "./import-run.ts";
import { type Lookup, type StoredEntity, StoredIndex } from "./stored-index.ts";
import { restoreProperties } from "./untyped-values.ts";

export type Reject = (record: KeyedRecord, reason: string) => void;

/** The stored entities with one key that are considered for a record. */
const CANDIDATES_MAX = 100;

/** Maps the ids of an input to those of the stored entities that have the same key. */
export class EntityMatcher {
  readonly index: StoredIndex;
  readonly declared: readonly EntityKey[];
  readonly #run: ImportRun;
  /** The id columns of plain files whose label another file gives to its nodes too. */
  readonly #shared: readonly EntityKey[];
  readonly #used = new Set<EntityKey>();
  /** Stored ids by the position of a record, and by the input's id of a node. */
  readonly #ids = new KeyMap();
  #hasMatches = false;

  constructor(run: ImportRun, inputs: readonly GraphInput[]) {
    this.#shared = inputs.flatMap(({ idColumn }) => {
      if (idColumn?.label === undefined || idColumn.group !== undefined) return [];
      const { label, property } = idColumn;
      const isShared = inputs.some(({ labels }) => labels?.includes(label, 1));
      return isShared ? [{ label, properties: [property] }] : [];
    });
    this.#run = run;
    this.declared = declaredKeys(run.options);
    this.index = new StoredIndex(run);
  }

  withKey(
    { file, line, chars, put, retype, nulls }: EntityRecord,
    position: number,
    { idColumn, isLossless }: GraphInput,
  ): KeyedRecord {
    let key = this.declared.find((one) => covers(one, put));
    if (key !== undefined) this.#used.add(key);
    else if (idColumn !== undefined)
      key = {
        label: put.op === "put_edge" ? put.type : (idColumn.label ?? ""),
        properties: [idColumn.property],
        group: idColumn.group,
      };
    const byKey = key && (key.isDeclared ? "update" : "extend");
    const policy = this.#run.options.existing ?? (isLossless ? "keep" : (byKey ?? "fail"));
    return { file, line, chars, put, retype, position, inputId: put.id, key, policy, nulls };
  }

  /** @throws TransferError `USAGE` if a declared key has applied to no record and no endpoint */
  checkUsed(inputs: readonly GraphInput[]): void {
    const joined = inputs.flatMap(({ endpoints }) =>
      endpoints ? [endpoints.from.label, endpoints.to.label] : [],
    );
    const unused = this.declared.find((key) => !this.#used.has(key) && !joined.includes(key.label));
    if (unused === undefined) return;
    throw usageError(
      `nothing in the input has the label or type ${shown(unused.label)}`,
      `correct ${sh`--key ${keyName(unused)}`}`,
    );
  }

  /** Rejects the records whose key is incomplete, or is that of an earlier record. */
  checkKeys(records: readonly KeyedRecord[], { isLossless }: GraphInput, reject: Reject): void {
    for (const record of records) {
      const { key, put } = record;
      if (key === undefined) continue;
      if (!key.isDeclared && put.op === "put_node") {
        this.#checkSharedKeys(record, key, reject);
        continue;
      }
      const text = keyText(key, put);
      if (text === undefined && !isLossless)
        reject(record, `it has no value for the key ${keyName(key)}`);
      if (text !== undefined && this.#ids.increment(text) > 0)
        reject(record, `an earlier row has the same key ${keyName(key)}`);
    }
  }

  /** The id column of a node is checked as its id, which names only the first of its labels. */
  #checkSharedKeys(record: KeyedRecord, own: EntityKey, reject: Reject): void {
    for (const key of this.#shared) {
      const text = covers(key, record.put) && keyText(key, record.put);
      if (!text) continue;
      if (key.label !== own.label) this.#ids.set(`shared ${text}`, record.file);
      else if (this.#ids.get(`shared ${text}`) !== undefined)
        reject(
          record,
          `an earlier row has the same key ${keyName(key)}: import the files one by one`,
        );
    }
  }

  async match(
    kind: EntityKind,
    records: readonly KeyedRecord[],
    { isLossless, idSource }: GraphInput,
    reject: Reject,
  ): Promise<void> {
    // Later files refer to the nodes of an id group by element id, so these cannot get another one.
    const isFixed = ({ key }: KeyedRecord): boolean =>
      key === undefined || (key.group !== undefined && key.group !== key.label);
    if (kind === "node" && idSource)
      await this.#checkIds(idSource, records.filter(isFixed), reject);
    const keyed = records.filter(
      (one): one is KeyedRecord & Lookup =>
        one.key !== undefined && keyText(one.key, one.put) !== undefined,
    );
    const taken = await readStored(this.#run, kind, idsOf(keyed));
    // A key such as a time may equal the stored one only in its type.
    for (const record of keyed) {
      const stored = record.key.isDeclared && !idSource && taken.get(record.put.id);
      if (!stored || hasSameKey(record.key, stored, record.put)) continue;
      const properties = restoreProperties(record.put.properties ?? {}, stored.properties ?? {});
      if (record.retype && hasSameKey(record.key, stored, { ...record.put, properties }))
        record.put.properties = properties;
    }
    const open = keyed.filter(({ key, put }) => {
      const stored = taken.get(put.id);
      return !stored || !hasSameKey(key, stored, put) || (key.isDeclared && !isLossless);
    });
    await this.index.load(open);
    let displaced: typeof open = [];
    for (const record of open) {
      const [id, other] = this.#candidates(record);
      if (other !== undefined)
        reject(
          record,
          `the stored ${kind}s ${shown(id as string)} and ${shown(other)} both have its key ${keyName(record.key)}`,
        );
      else if (id !== undefined) this.assign(record, id);
      else if (taken.has(record.put.id) && !isFixed(record)) displaced.push(record);
    }
    while (displaced.length > 0) {
      for (const record of displaced) this.assign(record, alternativeId(record.key, record.put));
      const used = await existingIds(this.#run, kind, idsOf(displaced));
      displaced = displaced.filter(({ put }) => used.has(put.id));
    }
  }

  /** Rejects the records whose element id belongs to a node with another value in the id column. */
  async #checkIds(
    { label, property }: NodeGroup,
    records: readonly KeyedRecord[],
    reject: Reject,
  ): Promise<void> {
    if (!property) return;
    const byId = new Map(records.map((record) => [record.put.id, record]));
    for (const [id, labels, value] of await readProperty(this.#run, idsOf(records), property))
      if (value !== null && !isReadFrom(value, this.#valueIn(id, label)))
        reject(
          byId.get(id) as KeyedRecord,
          `the stored node ${shown(id)} has the ${property} ${shown(valueText(value))}: ${sh`--key ${labels[0] ?? "Label"}:${property}`} matches rows by that property`,
        );
  }

  /** @returns for each endpoint that is stored, the ids of its nodes; none if that is in doubt */
  async findNodes(
    { label, property, isDeclared = false, isAssumed, isIdGroup }: NodeGroup,
    ids: readonly string[],
  ): Promise<ReadonlyMap<string, readonly string[]>> {
    const run = this.#run;
    if (property === undefined)
      return new Map([...(await existingIds(run, "node", ids))].map((id) => [id, [id]]));
    const found = new Map<string, readonly string[]>();
    for (const [id, labels, value] of await readProperty(run, isDeclared ? [] : ids, property)) {
      const hasKey = isReadFrom(value, this.#valueIn(id, label));
      if (isIdGroup ? hasKey || value === null : hasKey && labels.includes(label))
        found.set(id, [id]);
      else if (isAssumed && labels.includes(label)) found.set(id, []);
    }
    const key = { label, properties: [property], isDeclared };
    const lookups = ids
      .filter((id) => !found.has(id))
      .map((id): Lookup => {
        const properties = { [storedName(property)]: this.#valueIn(id, label) };
        return { key, put: { op: "put_node", id, properties } };
      });
    await this.index.load(lookups);
    for (const lookup of lookups) {
      const candidates = this.#candidates(lookup);
      if (candidates.length > 0) found.set(lookup.put.id, candidates);
    }
    return found;
  }

  assignEndpoint(inputId: string, id: string): void {
    if (id !== inputId) this.#set(`node ${inputId}`, id);
  }

  assign({ put, position, inputId }: KeyedRecord, id: string): void {
    if (id === put.id) return;
    put.id = id;
    this.#set(String(position), id);
    if (put.op === "put_node" && inputId !== NO_ID) this.assignEndpoint(inputId, id);
  }

  /** Gives a record that has just been read the ids that were found for it and its endpoints. */
  apply({ put, position }: KeyedRecord): void {
    if (!this.#hasMatches) return;
    put.id = this.#ids.get(String(position)) ?? put.id;
    if (put.op !== "put_edge") return;
    put.from = this.#ids.get(`node ${put.from}`) ?? put.from;
    put.to = this.#ids.get(`node ${put.to}`) ?? put.to;
  }

  close(): void {
    this.#ids.close();
    this.index.close();
  }

  #set(name: string, id: string): void {
    this.#hasMatches = true;
    this.#ids.set(name, id);
  }

  #valueIn(id: string, group: string): string {
    return id.slice(((this.#run.options.idPrefix ?? "") + prefixOf(group)).length);
  }

  #candidates(lookup: Lookup): readonly string[] {
    const { key, put } = lookup;
    const { idPrefix = "" } = this.#run.options;
    const text = keyText(key, put);
    const all: StoredEntity[] = [];
    for (let at = 0; text !== undefined && at < CANDIDATES_MAX; at += 1) {
      const entity = this.index.find(text, at);
      if (entity === undefined) break;
      if (key.isDeclared || !isOfOtherGroup(entity, lookup, idPrefix)) all.push(entity);
      else if (put.op === "put_node" && idPrefix === "")
        this.#run.warn(
          `stored nodes with the same ${keyName(key)} but another id group or id prefix are not matched; ${sh`--key ${keyName(key)}`} matches them`,
        );
    }
    const parallel = all.filter(
      ([, , from, to]) => put.op === "put_edge" && from === put.from && to === put.to,
    );
    return (parallel.length > 0 ? parallel : all).map(([id]) => id);
  }
}

const idsOf = (records: readonly KeyedRecord[]): string[] =>
  records.map(({ put }) => put.id).filter((id) => id !== NO_ID);
