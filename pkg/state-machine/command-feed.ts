import type { JsonValue, Position } from "../base/index.ts";
import type { ApplyResult, Entry } from "../replication/ports/index.ts";

/** The feed retains at least its last batch, and older entries within both of these limits. */
const RETAINED_ENTRIES_MAX = 10_000;
const RETAINED_BYTES_MAX = 16 * 1024 * 1024;
/** Payloads up to this size are copied into the ring. Larger ones are retained as they are. */
const SLOT_BYTES = 512;

/** One retained entry. Slots are reused, so that retention does not burden the garbage collector. */
class Slot {
  term = 0;
  kind: Entry["kind"] = "noop";
  length = 0;
  large: Uint8Array | undefined = undefined;
  isApplied = false;
  value: JsonValue | undefined = undefined;

  get bytes(): number {
    return this.length + (typeof this.value === "string" ? this.value.length : 0);
  }
}

interface RetainedEntry {
  /** Its payload is valid until the next `publish`. */
  readonly entry: Entry;
  /** True for a command that took effect at this entry: neither rejected nor a retry. */
  readonly isApplied: boolean;
  /** Undefined if the result is unavailable. */
  readonly value: JsonValue | undefined;
}

/**
 * The most recently applied entries with their results. All watchers read from this one buffer, so
 * a slow one costs no memory and never delays a write.
 */
export class CommandFeed {
  /** Increases whenever a snapshot replaces the state. */
  generation = 0;
  /** The last applied entry. */
  position: Position;
  /** The entry before the first one retained. */
  readonly base = { index: 0, term: 0 };
  /** Every applied command after this index is retained. */
  completeAfter: number;
  isClosed = false;
  readonly listeners = new Set<() => void>();
  readonly #slots = new Array<Slot | undefined>(RETAINED_ENTRIES_MAX);
  readonly #ring = Buffer.allocUnsafeSlow(RETAINED_ENTRIES_MAX * SLOT_BYTES);
  #bytes = 0;

  /** @param lastCommandIndex - no entry after this index, up to `position`, is a command */
  constructor(position: Position, lastCommandIndex: number = position.index) {
    this.position = position;
    Object.assign(this.base, position);
    this.completeAfter = lastCommandIndex;
  }

  /** Call in the same turn of the event loop in which the batch becomes visible to reads. */
  publish(entries: readonly Entry[], results: readonly ApplyResult[]): void {
    const last = entries.at(-1);
    if (last === undefined) return;
    const before = last.index - entries.length;
    // A state machine may have rolled back after a full disk.
    if (before !== this.position.index) this.reset({ index: before, term: last.term } as Position);
    let next = 0;
    for (const entry of entries) {
      if (entry.index - this.base.index > RETAINED_ENTRIES_MAX) this.#evict();
      this.#store(entry, results[next]?.index === entry.index ? results[next++] : undefined);
    }
    while (this.#bytes > RETAINED_BYTES_MAX && this.base.index < before) this.#evict();
    this.position = { index: last.index, term: last.term };
    this.#notify();
  }

  /** Call when a snapshot has replaced the state. */
  reset(position: Position): void {
    this.generation += 1;
    this.position = position;
    Object.assign(this.base, position);
    this.completeAfter = position.index;
    this.#slots.fill(undefined);
    this.#bytes = 0;
    this.#notify();
  }

  close(): void {
    this.isClosed = true;
    this.#notify();
  }

  /** @param index - after `base`, and at most `position` */
  at(index: number): RetainedEntry {
    const at = index % RETAINED_ENTRIES_MAX;
    const { term, kind, length, large, isApplied, value } = this.#slots[at] as Slot;
    const payload = large ?? this.#ring.subarray(at * SLOT_BYTES, at * SLOT_BYTES + length);
    return { entry: { index, term, kind, payload } as Entry, isApplied, value };
  }

  #store({ index, term, kind, payload }: Entry, result: ApplyResult | undefined): void {
    const at = index % RETAINED_ENTRIES_MAX;
    const slot = this.#slots[at] ?? new Slot();
    this.#slots[at] = slot;
    slot.term = term;
    slot.kind = kind;
    slot.length = payload.length;
    if (payload.length <= SLOT_BYTES) this.#ring.set(payload, at * SLOT_BYTES);
    else slot.large = payload;
    slot.isApplied = result?.ok ? !result.replayed : result?.applied === true && !result.cached;
    slot.value = result?.ok ? result.value : undefined;
    this.#bytes += slot.bytes;
  }

  #evict(): void {
    this.base.index += 1;
    const slot = this.#slots[this.base.index % RETAINED_ENTRIES_MAX] as Slot;
    this.base.term = slot.term;
    if (slot.isApplied || slot.kind === "level") this.completeAfter = this.base.index;
    this.#bytes -= slot.bytes;
    slot.large = undefined;
    slot.value = undefined;
  }

  #notify(): void {
    for (const listener of this.listeners) listener();
  }
}
