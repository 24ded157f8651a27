import type { IndexRecord } from "../../graph/records.ts";
import type { WriteSet } from "../../graph/write-set.ts";
import { definitionOf, isConstraint } from "../../index/definitions.ts";
import {
  changesUnder,
  type EntityRecord,
  membershipOf,
  scanCovered,
} from "../../index/membership.ts";
import { marksOf, type Session } from "../apply/materialize.ts";
import { isEdgeKey, isNodeKey } from "../merge/entity.ts";
import { Mark, type RegionStore } from "../store/region-store.ts";
import { entityKeyOf, ownViolation, violationName, violationsOf } from "./constraint-violations.ts";
import type { ConflictNotice } from "./notifications.ts";

const PAGE = 1_000;

export interface ViolationMarksDeps {
  readonly store: RegionStore;
  /** Runs `body` on the committed state, then stores the flags that it set. */
  withSession(body: (session: Session) => void): void;
  /** Reports a constraint violation that the applied command introduced. */
  report(notice: ConflictNotice): void;
}

/**
 * Maintains the `Mark.violating` flag on nodes and edges that violate a constraint, as can happen
 * when writes from several regions are merged. With the flag, listing conflicts needs no scan.
 * Runs after a command is committed, when the indexes include its changes.
 */
export class ViolationMarks {
  readonly #deps: ViolationMarksDeps;
  readonly #writeSet: WriteSet;

  /**
   * @param writeSet - the command's graph changes. Committing them cleared `Mark.violating` on
   * every entity written, so those must be checked again.
   */
  constructor(deps: ViolationMarksDeps, writeSet: WriteSet) {
    this.#deps = deps;
    this.#writeSet = writeSet;
  }

  /**
   * Recomputes `Mark.violating` for the entities that the command affected.
   * @param isUnchecked - whether existing entities have never been checked against a constraint
   * @param isLocal - whether a local client wrote the command, so its new nodes passed the
   * constraint check. A new edge may be a hidden one that the command made visible, unchecked
   */
  update(isUnchecked: (constraint: IndexRecord) => boolean, isLocal: boolean): void {
    for (const constraint of this.#deps.store.definitions()) {
      if (!isConstraint(constraint)) continue;
      if (isUnchecked(constraint)) {
        this.#scan(constraint);
        continue;
      }
      const definition = definitionOf(constraint);
      const areNewChecked = isLocal && definition.entity === undefined;
      for (const { before, after } of changesUnder(definition, this.#writeSet).values()) {
        if (!areNewChecked || before !== undefined) this.#follow(constraint, before, after);
      }
    }
    for (const { before, after } of this.#writeSet.indexes.values()) {
      if (before === undefined || after !== undefined || !isConstraint(before)) continue;
      this.#reviewAll();
      return;
    }
  }

  #scan(constraint: IndexRecord): void {
    const { store } = this.#deps;
    if (store.isProvenByIndex(constraint)) return;
    for (const record of scanCovered(definitionOf(constraint), store)) {
      const membership = membershipOf(constraint, record);
      const [kind, key] = [ownViolation(membership), membership?.key];
      if (kind !== undefined) this.#mark(record.id, constraint, kind);
      else if (key !== undefined && store.idsWithKey(constraint, key, 1)[0] !== record.id) {
        this.#mark(record.id, constraint, "unique_violation");
      }
    }
  }

  #follow(
    constraint: IndexRecord,
    before: EntityRecord | undefined,
    after: EntityRecord | undefined,
  ): void {
    const { store } = this.#deps;
    const [was, is] = [membershipOf(constraint, before), membershipOf(constraint, after)];
    if (was?.key !== undefined && was.key !== is?.key) {
      for (const id of store.idsWithKey(constraint, was.key, 1))
        this.#review(entityKeyOf(id, constraint));
    }
    if (after === undefined || is === undefined) return;
    const kind = ownViolation(is);
    if (kind !== undefined) this.#mark(after.id, constraint, ownViolation(was) ? undefined : kind);
    if (is.key === undefined) return;
    const hasJoined = was?.key !== is.key;
    const [first, second] = store.idsWithKey(constraint, is.key, 2);
    if (first !== after.id) {
      this.#mark(after.id, constraint, hasJoined ? "unique_violation" : undefined);
    } else if (hasJoined && second !== undefined) this.#markFormerFirst(constraint, is.key);
  }

  /**
   * Among entities that share a unique value, all but the one with the lowest id are violations.
   * This flags the entity that had the lowest id until one with a lower id took the same value.
   */
  #markFormerFirst(constraint: IndexRecord, key: string): void {
    const changes = changesUnder(definitionOf(constraint), this.#writeSet);
    const former = this.#deps.store
      .idsWithKey(constraint, key, changes.size + 1)
      .find(
        (id) => !changes.has(id) || membershipOf(constraint, changes.get(id)?.before)?.key === key,
      );
    if (former !== undefined) this.#mark(former, constraint, "unique_violation");
  }

  /**
   * Flags the entity as violating the constraint, and reports the violation if it is new.
   * @param kind - the kind to report; undefined if the violation is not new
   */
  #mark(id: string, constraint: IndexRecord, kind: ConflictNotice["kind"] | undefined): void {
    this.#deps.withSession((session) =>
      setMark(entityKeyOf(id, constraint), Mark.violating, session),
    );
    if (kind !== undefined) this.#deps.report({ ...violationName(id, constraint), kind });
  }

  #review(key: string): void {
    // Resetting the marks of a hidden edge would clear `Mark.hidden`.
    if (isEdgeKey(key) && this.#deps.store.edge(key.slice(2)) === undefined) return;
    this.#deps.withSession((session) => {
      if (violationsOf(key, session).length === 0) setMark(key, 0, session);
    });
  }

  #reviewAll(): void {
    for (let after: string | undefined = ""; after !== undefined;) {
      const keys = this.#deps.store.markedKeys(Mark.violating, after, PAGE);
      for (const key of keys) if (isNodeKey(key) || isEdgeKey(key)) this.#review(key);
      after = keys.at(-1);
    }
  }
}

function setMark(key: string, mark: number, { entities, state }: Session): void {
  entities.mark(key, marksOf(entities.get(key), state.conflictResolver) | mark);
}
