import type { Postings } from "../postings.ts";
import type { PhraseQuery } from "../query/query.ts";
import type { Budget } from "./budget.ts";

/** One term of a phrase, as a cursor over its documents and their positions. */
class Slot {
  readonly postings: Postings;
  readonly offset: number;
  /** The slots that have the same term, with this one, in phrase order. */
  twins: readonly Slot[] = [];
  document = 0;
  #first = 0;
  #at = 0;

  constructor(postings: Postings, offset: number) {
    this.postings = postings;
    this.offset = offset;
  }

  /** Where the phrase would start if this occurrence were in its place. */
  get start(): number {
    return (this.postings.positions[this.#at] as number) - this.offset;
  }

  /** Moves to the first position of a document. @returns false if the term is not in it */
  seek(key: number): boolean {
    const { keys, frequencies } = this.postings;
    while (this.document < keys.length && (keys[this.document] as number) < key)
      this.#first += frequencies[this.document++] as number;
    this.#at = this.#first;
    return keys[this.document] === key;
  }

  /** @returns false if the document has no such position */
  advance(count = 1): boolean {
    this.#at += count;
    return this.#at < this.#first + (this.postings.frequencies[this.document] as number);
  }
}

/** Counts the occurrences of a phrase in documents, which must be visited in key order. */
export class PhraseMatcher {
  readonly #slots: readonly Slot[];
  readonly #slop: number;
  readonly #budget: Budget;
  /** The greatest `start` of all slots. */
  #end = 0;

  constructor(query: PhraseQuery, postings: ReadonlyMap<string, Postings>, budget: Budget) {
    const groups = new Map<string, Slot[]>();
    this.#slots = query.terms.map((term, at) => {
      const slot = new Slot(postings.get(term) as Postings, query.offsets[at] as number);
      const twins = groups.get(term) ?? [];
      groups.set(term, twins);
      twins.push(slot);
      slot.twins = twins;
      return slot;
    });
    this.#slop = query.slop;
    this.#budget = budget;
  }

  /** An inexact occurrence counts as 1 / (1 + distance). */
  frequency(key: number): number {
    this.#budget.step(this.#slots.length);
    for (const slot of this.#slots) if (!slot.seek(key)) return 0;
    return this.#slop === 0 ? this.#exactFrequency() : this.#sloppyFrequency();
  }

  #exactFrequency(): number {
    for (let frequency = 0, start = -Infinity; ;) {
      this.#budget.step(this.#slots.length);
      const wanted = start;
      for (const slot of this.#slots) {
        while (slot.start < start) if (!slot.advance()) return frequency;
        start = slot.start;
      }
      if (start !== wanted) continue;
      frequency += 1;
      start += 1;
    }
  }

  /**
   * Slides a window over the document by advancing its first slot. The window is counted at its
   * narrowest, before that slot passes the second one. Scores depend on this order, which is Lucene's.
   */
  #sloppyFrequency(): number {
    this.#end = -Infinity;
    for (const slot of this.#slots) {
      if (!slot.advance(slot.twins.indexOf(slot))) return 0;
      this.#end = Math.max(this.#end, slot.start);
    }
    for (let frequency = 0; ;) {
      const first = this.#leftmost(undefined);
      const second = this.#leftmost(first).start;
      let width = this.#end - first.start;
      let hasMore = this.#advance(first);
      for (; hasMore && first.start <= second; hasMore = this.#advance(first))
        width = Math.min(width, this.#end - first.start);
      if (width <= this.#slop) frequency += 1 / (1 + width);
      if (!hasMore) return frequency;
    }
  }

  #leftmost(except: Slot | undefined): Slot {
    this.#budget.step(this.#slots.length);
    let found: Slot | undefined;
    for (const slot of this.#slots)
      if (slot !== except && (found === undefined || slot.start < found.start)) found = slot;
    return found as Slot;
  }

  /** Two slots cannot use the same occurrence, so a slot pushes its later twins ahead of it. */
  #advance(first: Slot): boolean {
    for (let slot: Slot | undefined = first; slot !== undefined;) {
      this.#budget.step(slot.twins.length);
      if (!slot.advance()) return false;
      this.#end = Math.max(this.#end, slot.start);
      const { offset, start, twins }: Slot = slot;
      slot = twins.find(
        (twin) => twin.offset > offset && twin.start + twin.offset === start + offset,
      );
    }
    return true;
  }
}
