import type { DigestSums } from "../../integrity/digest-sums.ts";
import { decodeEntity, encodeEntity } from "../codec/entity-codec.ts";
import { type Entity, endpointsOf, isEdgeKey } from "../merge/entity.ts";
import type { EntityStore } from "../merge/region-state.ts";
import {
  type EntityIndexing,
  entityDigestKey,
  entityRecord,
  Mark,
  type RegionStore,
  type TextRecord,
} from "../store/region-store.ts";
import { type BaseWrite, baseEntity } from "./base-write.ts";

interface StagedEntity {
  readonly key: string;
  readonly before: TextRecord | undefined;
  /** The CRDT state before the command ran. */
  readonly was: Entity | undefined;
  entity: Entity | undefined;
  changed: boolean;
  marks: number;
}

/** The keys that one tombstone GC command scans. The range bounds its duration. */
export interface GcRange {
  readonly after: string;
  readonly limit: number;
}

/** One command's uncommitted changes to the CRDT state, layered over the store. */
export class EntityWriteSet implements EntityStore {
  readonly #store: RegionStore;
  readonly #base: BaseWrite | undefined;
  readonly #slice: GcRange | undefined;
  readonly #staged = new Map<string, StagedEntity>();
  readonly #edgesByNode = new Map<string, Set<string>>();

  constructor(store: RegionStore, base: BaseWrite | undefined, slice?: GcRange) {
    this.#store = store;
    this.#base = base;
    this.#slice = slice;
  }

  get(key: string): Entity | undefined {
    return this.#load(key).entity;
  }

  /** Returns the entity as stored before the command ran, ignoring uncommitted changes. */
  was(key: string): Entity | undefined {
    return this.#load(key).was;
  }

  set(key: string, entity: Entity | undefined): void {
    const staged = this.#load(key);
    staged.entity = entity;
    staged.changed = true;
    if (entity === undefined || !isEdgeKey(key)) return;
    for (const end of endpointsOf(entity)) {
      const keys = this.#edgesByNode.get(end);
      if (keys === undefined) this.#edgesByNode.set(end, new Set([key]));
      else keys.add(key);
    }
  }

  *edgesAt(nodeId: string): Iterable<Entity> {
    const keys = new Set(this.#store.edgeKeysAt(nodeId));
    for (const key of this.#edgesByNode.get(nodeId) ?? []) keys.add(key);
    for (const key of keys) {
      const entity = this.get(key);
      if (entity !== undefined && endpointsOf(entity).includes(nodeId)) yield entity;
    }
  }

  *withTombstones(): Iterable<Entity> {
    const { after, limit } = this.#slice ?? { after: "", limit: 0 };
    yield* this.#marked(Mark.hasTombstone, after, limit);
  }

  *conflicted(): Iterable<Entity> {
    yield* this.#marked(Mark.conflicted | Mark.hidden, "", Number.MAX_SAFE_INTEGER);
  }

  changedKeys(): readonly string[] {
    return this.#keysWhere(({ changed }) => changed);
  }

  /**
   * Sets the entity's `Mark` flags. If it has no CRDT metadata row yet, one is created only for a
   * constraint violation or a hidden edge.
   */
  mark(key: string, marks: number): void {
    const staged = this.#load(key);
    staged.marks = marks;
    if (staged.before === undefined && (marks & NEEDS_ROW) !== 0) staged.changed = true;
  }

  /** The entities that this command flagged as conflicting, or as hidden edges. */
  conflictedKeys(): readonly string[] {
    return this.#keysWhere(
      ({ marks }) => marks !== UNKNOWN && (marks & (Mark.conflicted | Mark.hidden)) !== 0,
    );
  }

  commit(digest: DigestSums, version: number): void {
    for (const staged of this.#staged.values()) {
      const { key, before, entity, changed, marks } = staged;
      if (!changed) {
        if (marks !== UNKNOWN && before !== undefined) this.#store.markEntity(key, marks);
        continue;
      }
      const after =
        entity === undefined ? undefined : entityRecord(key, encodeEntity(entity), version);
      if (before === undefined && after === undefined) continue;
      digest.change(entityDigestKey(key), before?.hash ?? 0, after?.hash ?? 0);
      this.#store.changeEntity(before, after, indexingOf(key, staged));
    }
  }

  #keysWhere(isWanted: (staged: StagedEntity) => boolean): readonly string[] {
    const keys: string[] = [];
    for (const staged of this.#staged.values()) if (isWanted(staged)) keys.push(staged.key);
    return keys;
  }

  *#marked(marks: number, after: string, limit: number): Iterable<Entity> {
    for (const key of this.#store.markedKeys(marks, after, limit)) {
      const entity = this.get(key);
      if (entity !== undefined) yield entity;
    }
  }

  #load(key: string): StagedEntity {
    const known = this.#staged.get(key);
    if (known !== undefined) return known;
    const before = this.#store.entity(key);
    const was =
      before === undefined
        ? baseEntity(this.#store, this.#base, key)
        : decodeEntity(key, before.text);
    const staged = { key, before, was, entity: was, changed: false, marks: UNKNOWN };
    this.#staged.set(key, staged);
    return staged;
  }
}

const NEEDS_ROW = Mark.hidden | Mark.violating;
const UNKNOWN = -1;
const NO_ENDS: readonly string[] = [];

function indexingOf(key: string, { before, was, entity, marks }: StagedEntity): EntityIndexing {
  if (!isEdgeKey(key))
    return {
      marks: marks === UNKNOWN ? 0 : marks,
      addedEndpoints: NO_ENDS,
      removedEndpoints: NO_ENDS,
    };
  const old = before === undefined || was === undefined ? NO_ENDS : endpointsOf(was);
  const now = entity === undefined ? NO_ENDS : endpointsOf(entity);
  return {
    marks: marks === UNKNOWN ? 0 : marks,
    addedEndpoints: now.filter((end) => !old.includes(end)),
    removedEndpoints: old.filter((end) => !now.includes(end)),
  };
}
