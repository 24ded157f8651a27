import type { FormatInfo } from "../../replication/ports/format-level.ts";
import { isFeatureEnabled } from "../../storage/apply/format-level.ts";
import type { KeptTypes } from "../../storage/apply/request-checksum.ts";
import type { WriteOptions } from "./service.ts";

export type { KeptTypes };

/** Chooses the types that a write keeps. Below the level of `keptFloats`, that is all or none. */
export class KeptTypesMark {
  /** Levels never decrease, and asking the storage costs a thread hop. */
  #hasKeptFloats = false;

  /** Whether `of` needs the level first. */
  needsLevel({ keepsFloats }: WriteOptions): boolean {
    return keepsFloats === true && !this.#hasKeptFloats;
  }

  /** @param format - the format that this node has applied; undefined if the storage has no levels */
  observe(format: FormatInfo | undefined): void {
    this.#hasKeptFloats ||= format === undefined || isFeatureEnabled("keptFloats", format.level);
  }

  of({ isReadable, keepsFloats }: WriteOptions): KeptTypes | undefined {
    if (keepsFloats && this.#hasKeptFloats) return "floats";
    return keepsFloats || isReadable ? "all" : undefined;
  }
}
