import type { IndexRecord, NodeRecord } from "../../graph/records.js";
import type { WriteSet } from "../../graph/write-set.js";
import { definitionOf, isConstraint, membershipOf } from "../../index/definitions.js";
import { marksOf, type Session } from "../apply/materialize.js";
import { Mark, type RegionStore } from "../store/region-store.js";
import { violationName, violationsOf } from "./constraint-violations.js";
import type { ConflictNotice } from "./notifications.js";

const PAGE = 1_000;

export interface ViolationMarksDeps {
  readonly store: RegionStore;
  /**
   * Runs `body` on the committed state, then stores the conflict flags that `body` set on graph
   * nodes and edges.
   */
  withSession(body: (session: Session) => void): void;
  /** Reports a constraint violation that the applied command introduced. */
  report(notice: ConflictNotice): void;
}

/**
 * Maintains the `Mark.violating` flag on graph nodes that violate a constraint, as can happen when
 * writes from several regions are merged. With the flag, listing conflicts needs no label scan.
 * Runs after a command is committed, when the indexes include its changes.
 */
export class ViolationMarks {
  readonly #deps: ViolationMarksDeps;
  readonly #writeSet: WriteSet;

  /**
   * @param writeSet - the command's graph changes. Committing them cleared `Mark.violating` on
   * every node written, so those nodes must be checked again.
   */
  constructor(deps: ViolationMarksDeps, writeSet: WriteSet) {
    this.#deps = deps;
    this.#writeSet = writeSet;
  }

  /**
   * Recomputes `Mark.violating` for the nodes that the command affected.
   * @param isUnchecked - whether existing nodes have never been checked against a constraint
   * @param isLocal - whether a local client wrote the command, so its new nodes passed the
   * constraint check
   */
  update(isUnchecked: (constraint: IndexRecord) => boolean, isLocal: boolean): void {
    for (const constraint of this.#deps.store.definitions()) {
      if (!isConstraint(constraint)) continue;
      if (isUnchecked(constraint)) {
        this.#scan(constraint);
        continue;
      }
      for (const { before, after } of this.#writeSet.nodes.values()) {
        if (!isLocal || before !== undefined) this.#follow(constraint, before, after);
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
    for (let after: string | undefined = ""; after !== undefined; ) {
      const nodes = store.nodesWithLabel(definitionOf(constraint).label, after, PAGE);
      for (const node of nodes) {
        const { missing = [], key } = membershipOf(constraint, node) ?? {};
        if (missing.length > 0) this.#mark(node.id, constraint, "not_null_violation");
        else if (key !== undefined && store.nodesWithKey(constraint, key, 1)[0] !== node.id) {
          this.#mark(node.id, constraint, "unique_violation");
        }
      }
      after = nodes.at(-1)?.id;
    }
  }

  #follow(
    constraint: IndexRecord,
    before: NodeRecord | undefined,
    after: NodeRecord | undefined,
  ): void {
    const { store } = this.#deps;
    const [was, is] = [membershipOf(constraint, before), membershipOf(constraint, after)];
    if (was?.key !== undefined && was.key !== is?.key) {
      for (const id of store.nodesWithKey(constraint, was.key, 1)) this.#review(id);
    }
    if (after === undefined || is === undefined) return;
    if (is.missing.length > 0) {
      const isNew = was === undefined || was.missing.length === 0;
      this.#mark(after.id, constraint, isNew ? "not_null_violation" : undefined);
    }
    if (is.key === undefined) return;
    const hasJoined = was?.key !== is.key;
    const [first, second] = store.nodesWithKey(constraint, is.key, 2);
    if (first !== after.id) {
      this.#mark(after.id, constraint, hasJoined ? "unique_violation" : undefined);
    } else if (hasJoined && second !== undefined) this.#markFormerFirst(constraint, is.key);
  }

  /**
   * Among nodes that share a unique value, all but the one with the lowest id count as violations.
   * This flags the node that had the lowest id until a node with a lower id took the same value.
   */
  #markFormerFirst(constraint: IndexRecord, key: string): void {
    const { nodes } = this.#writeSet;
    const former = this.#deps.store
      .nodesWithKey(constraint, key, nodes.size + 1)
      .find((id) => !nodes.has(id) || membershipOf(constraint, nodes.get(id)?.before)?.key === key);
    if (former !== undefined) this.#mark(former, constraint, "unique_violation");
  }

  /**
   * Flags the node as violating the constraint, and reports the violation if it is new.
   * @param kind - the kind to report; undefined if the violation is not new
   */
  #mark(id: string, constraint: IndexRecord, kind: ConflictNotice["kind"] | undefined): void {
    this.#deps.withSession((session) => setMark(id, Mark.violating, session));
    if (kind !== undefined) this.#deps.report({ ...violationName(id, constraint), kind });
  }

  #review(id: string): void {
    this.#deps.withSession((session) => {
      if (violationsOf(id, session).length === 0) setMark(id, 0, session);
    });
  }

  #reviewAll(): void {
    for (let after: string | undefined = ""; after !== undefined; ) {
      const keys = this.#deps.store.markedKeys(Mark.violating, after, PAGE);
      for (const key of keys) if (key.startsWith("n:")) this.#review(key.slice(2));
      after = keys.at(-1);
    }
  }
}

function setMark(nodeId: string, mark: number, { entities, state }: Session): void {
  const key = `n:${nodeId}`;
  entities.mark(key, marksOf(entities.get(key), state.conflictResolver) | mark);
}
