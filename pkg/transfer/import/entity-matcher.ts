import { hash } from "node:crypto";
import { storedName } from "../../values/stored.js";
import { shown, usageError } from "../errors.js";
import { KeyMap } from "../key-map.js";
import {
  covers,
  declaredKeys,
  type EntityKey,
  keyName,
  keyText,
  keyValues,
  valueText,
} from "./entity-key.js";
import { existingIds, type KeyedRecord } from "./existing-entities.js";
import {
  type EntityKind,
  type EntityRecord,
  type GraphInput,
  NO_ID,
  type NodeGroup,
  type Put,
  prefixOf,
} from "./graph-input.js";
import type { ImportRun } from "./import-run.js";
import { type Lookup, type StoredEntity, StoredIndex } from "./stored-index.js";

export type Reject = (record: KeyedRecord, reason: string) => void;

/** The stored entities with one key that are considered for a record. */
const CANDIDATES_MAX = 100;

/** Maps the ids of an input to those of the stored entities that have the same key. */
export class EntityMatcher {
  readonly index: StoredIndex;
  readonly declared: readonly EntityKey[];
  readonly #run: ImportRun;
  readonly #used = new Set<EntityKey>();
  /** Stored ids by the position of a record, and by the input's id of a node. */
  readonly #ids = new KeyMap();
  #hasMatches = false;

  constructor(run: ImportRun) {
    this.#run = run;
    this.declared = declaredKeys(run.options);
    this.index = new StoredIndex(run);
  }

  withKey(
    { file, line, chars, put }: EntityRecord,
    position: number,
    { idColumn, isLossless, columns }: GraphInput,
  ): KeyedRecord {
    let key = this.declared.find((one) => covers(one, put));
    if (key !== undefined) this.#used.add(key);
    else if (idColumn !== undefined)
      key = {
        label: put.op === "put_edge" ? put.type : (idColumn.label ?? ""),
        properties: [idColumn.property],
      };
    const byKey = key && (key.isDeclared ? "update" : "extend");
    const policy = this.#run.options.existing ?? (isLossless ? "keep" : (byKey ?? "fail"));
    return { file, line, chars, put, position, inputId: put.id, key, policy, columns };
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
      `correct --key ${keyName(unused)}`,
    );
  }

  /** Rejects the records whose key is incomplete, or is that of an earlier record. */
  checkKeys(records: readonly KeyedRecord[], { isLossless }: GraphInput, reject: Reject): void {
    for (const record of records) {
      const { key, put } = record;
      // The id column of a node is checked as its id.
      if (key === undefined || (!key.isDeclared && put.op === "put_node")) continue;
      const text = keyText(key, put);
      if (text === undefined && !isLossless)
        reject(record, `it has no value for the key ${keyName(key)}`);
      if (text !== undefined && this.#ids.increment(text) > 0)
        reject(record, `an earlier row has the same key ${keyName(key)}`);
    }
  }

  async match(
    kind: EntityKind,
    records: readonly KeyedRecord[],
    { isLossless }: GraphInput,
    reject: Reject,
  ): Promise<void> {
    const keyed = records.filter(
      (one): one is KeyedRecord & Lookup => one.key !== undefined && this.#applies(one.key, kind),
    );
    const taken = await existingIds(
      this.#run,
      kind,
      keyed.map(({ put }) => put.id).filter((id) => id !== NO_ID),
    );
    const open = keyed.filter(
      ({ key, put }) => !taken.has(put.id) || (key.isDeclared && !isLossless),
    );
    await this.index.load(open);
    for (const record of open) {
      const { key, put } = record;
      const [id, other] = this.#candidates(record);
      if (other !== undefined)
        reject(
          record,
          `the stored ${kind}s ${shown(id as string)} and ${shown(other)} both have its key ${keyName(key)}`,
        );
      else if (id !== undefined) this.assign(record, id);
      // Files number their entities from 0, so the id may belong to an unrelated one.
      else if (taken.has(put.id))
        this.assign(
          record,
          `${put.id}~${hash("sha256", keyText(key, put) ?? "", "base64url").slice(0, 10)}`,
        );
    }
  }

  /** @returns for each endpoint that is stored, whether it is exactly one node */
  async findNodes(
    { label, property, isDeclared = false }: NodeGroup,
    ids: readonly string[],
  ): Promise<ReadonlyMap<string, boolean>> {
    const byId = await existingIds(this.#run, "node", isDeclared ? [] : ids);
    const found = new Map([...byId].map((id) => [id, true]));
    if (property === undefined) return found;
    const key = { label, properties: [property], isDeclared };
    if (!this.#applies(key, "node")) return found;
    const { length } = (this.#run.options.idPrefix ?? "") + prefixOf(label);
    const lookups = ids
      .filter((id) => !byId.has(id))
      .map(
        (id): Lookup => ({
          key,
          put: { op: "put_node", id, properties: { [storedName(property)]: id.slice(length) } },
        }),
      );
    await this.index.load(lookups);
    for (const lookup of lookups) {
      const [id, other] = this.#candidates(lookup);
      if (id === undefined) continue;
      found.set(lookup.put.id, other === undefined);
      this.#set(`node ${lookup.put.id}`, id);
    }
    return found;
  }

  assign({ put, position, inputId }: KeyedRecord, id: string): void {
    if (id === put.id) return;
    put.id = id;
    this.#set(String(position), id);
    if (put.op === "put_node" && inputId !== NO_ID) this.#set(`node ${inputId}`, id);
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

  /** An id prefix asks to keep the nodes apart from stored ones with the same ids. */
  #applies(key: EntityKey, kind: EntityKind): boolean {
    return key.isDeclared === true || kind === "relationship" || !this.#run.options.idPrefix;
  }

  #candidates({ key, put }: Lookup): readonly string[] {
    const text = keyText(key, put);
    const all: StoredEntity[] = [];
    for (let at = 0; text !== undefined && at < CANDIDATES_MAX; at += 1) {
      const entity = this.index.find(text, at);
      if (entity === undefined) break;
      if (key.isDeclared || !isOfOtherGroup(entity, key, put)) all.push(entity);
    }
    const parallel = all.filter(
      ([, from, to]) => put.op === "put_edge" && from === put.from && to === put.to,
    );
    return (parallel.length > 0 ? parallel : all).map(([id]) => id);
  }
}

/** An id column is unique only within an id group, which the element ids of imported nodes reveal. */
function isOfOtherGroup([id, from = "", to = ""]: StoredEntity, key: EntityKey, put: Put): boolean {
  if (put.op === "put_node") return id.endsWith(`:${valueText(keyValues(key, put)[0] ?? null)}`);
  const differ = (one: string, other: string) =>
    one.includes(":") && other.includes(":") && one.split(":")[0] !== other.split(":")[0];
  return differ(from, put.from) || differ(to, put.to);
}
