import type { JsonValue } from "../../base/index.ts";
import type { Envelope } from "../../replication/command-envelope.ts";
import { type Counts, type Prepared, refusedBy, type StateRules } from "../apply/state-engine.ts";
import type { DigestSums } from "../integrity/digest-sums.ts";
import { applyObjectOperation } from "./apply-operation.ts";
import type { CatalogueCounts } from "./catalogue.ts";
import { readOperation } from "./commands.ts";
import type { ObjectRecord, SegmentRecord } from "./records.ts";
import { type CatalogueView, CatalogueWriteSet } from "./write-set.ts";

/** Each `change…` method is called once for each record that a command changed. */
export interface CatalogueStore extends CatalogueView {
  changeObject(before: ObjectRecord | undefined, after: ObjectRecord | undefined): void;
  changeSegment(before: SegmentRecord | undefined, after: SegmentRecord | undefined): void;
}

/** Validates and applies the commands that change the object catalogue. */
export class CatalogueRules implements StateRules {
  readonly #store: CatalogueStore;
  #objects = 0;
  #pending = 0;
  #segments = 0;

  constructor(store: CatalogueStore) {
    this.#store = store;
  }

  get counts(): Counts & CatalogueCounts {
    return { objects: this.#objects, pending: this.#pending, segments: this.#segments };
  }

  set counts(counts: Counts) {
    this.#objects = counts.objects ?? 0;
    this.#pending = counts.pending ?? 0;
    this.#segments = counts.segments ?? 0;
  }

  prepare(envelope: Envelope, index: number): Prepared {
    const writeSet = new CatalogueWriteSet(this.#store);
    try {
      const operation = readOperation(envelope);
      const entry = { index, timestampMs: envelope.timestampMs };
      const { result, effects } = applyObjectOperation(writeSet, operation, entry);
      return {
        outcome: { ok: true, value: result as unknown as JsonValue },
        effects: JSON.stringify(effects),
        commit: (digest) => this.#commit(writeSet, digest),
      };
    } catch (error) {
      return refusedBy(error);
    }
  }

  #commit(writeSet: CatalogueWriteSet, digest: DigestSums): void {
    for (const [key, { before, after }] of writeSet.objects.changes) {
      if (before === after) continue;
      this.#count(before, -1);
      this.#count(after, 1);
      digest.change(`o:${key}`, before?.hash ?? 0, after?.hash ?? 0);
      this.#store.changeObject(before, after);
    }
    for (const [name, { before, after }] of writeSet.segments.changes) {
      if (before === after) continue;
      this.#segments += (after === undefined ? 0 : 1) - (before === undefined ? 0 : 1);
      digest.change(`s:${name}`, before?.hash ?? 0, after?.hash ?? 0);
      this.#store.changeSegment(before, after);
    }
  }

  #count(object: ObjectRecord | undefined, by: 1 | -1): void {
    if (object === undefined) return;
    if (object.complete === 1) this.#objects += by;
    else this.#pending += by;
  }
}
