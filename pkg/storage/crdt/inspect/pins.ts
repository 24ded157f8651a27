import type { RegionId } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { EntityWriteSet } from "../apply/entity-write-set.ts";
import { encodeEntity } from "../codec/entity-codec.ts";
import type { ClosedEntry } from "../conflicts/closed-conflicts.ts";
import { REGION_LIMITS } from "../limits.ts";

export interface Pin {
  readonly name: string;
  readonly region: RegionId;
  readonly closed: readonly ClosedEntry[];
  /** The pinned state of the entities that have changed since; null if there was none. */
  readonly preserved: Map<string, string | null>;
  chars: number;
}

/**
 * Copy-on-write views of the entities, from which other regions copy while writes continue. They
 * are local to this process, and a copy whose pin is gone starts again.
 */
export class Pins {
  readonly #pins = new Map<RegionId, Pin>();

  add(region: RegionId, name: string, closed: readonly ClosedEntry[]): void {
    this.#pins.set(region, { name, region, closed, preserved: new Map(), chars: 0 });
  }

  /** @throws ReplicationError `COMPACTED` if the pin is gone */
  get(name: string): Pin {
    for (const pin of this.#pins.values()) if (pin.name === name) return pin;
    const cause = "the source changed its leader, or too much of its data, during the copy";
    throw new ReplicationError("COMPACTED", cause);
  }

  release({ region }: Pin): void {
    this.#pins.delete(region);
  }

  clear(): void {
    this.#pins.clear();
  }

  /** Called with each command's writes. */
  preserve(entities: EntityWriteSet): void {
    if (this.#pins.size === 0) return;
    for (const pin of this.#pins.values()) {
      for (const key of entities.changedKeys().filter((one) => !pin.preserved.has(one))) {
        const was = entities.was(key);
        const text = was === undefined ? null : encodeEntity(was);
        pin.preserved.set(key, text);
        pin.chars += ENTRY_CHARS + key.length + (text?.length ?? 0);
      }
      if (pin.chars > REGION_LIMITS.pinCharsMax) this.release(pin);
    }
  }
}

/** The approximate overhead of a map entry. */
const ENTRY_CHARS = 64;
