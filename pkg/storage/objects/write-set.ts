import type { Change } from "../graph/write-set.ts";
import type { MountOf, ObjectRecord, SegmentRecord } from "./records.ts";

export interface CatalogueView {
  object(key: string): ObjectRecord | undefined;
  segment(name: string): SegmentRecord | undefined;
}

/** One command's uncommitted changes to a table, overlaid on the stored rows. */
class Changes<R> {
  readonly changes = new Map<string, Change<R>>();
  readonly #base: (id: string) => R | undefined;

  constructor(base: (id: string) => R | undefined) {
    this.#base = base;
  }

  get(id: string): R | undefined {
    const change = this.changes.get(id);
    return change === undefined ? this.#base(id) : change.after;
  }

  set(id: string, after: R | undefined): void {
    const change = this.changes.get(id);
    if (change === undefined) this.changes.set(id, { before: this.#base(id), after });
    else change.after = after;
  }
}

/** One command's uncommitted changes to the catalogue. */
export class CatalogueWriteSet {
  readonly objects: Changes<ObjectRecord>;
  readonly segments: Changes<SegmentRecord>;
  readonly mountOf: MountOf = (name) => this.segments.get(name)?.mount;

  constructor(base: CatalogueView) {
    this.objects = new Changes((key) => base.object(key));
    this.segments = new Changes((name) => base.segment(name));
  }
}
