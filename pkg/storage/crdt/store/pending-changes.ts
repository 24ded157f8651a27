import type { RegionId } from "../../../base/index.ts";
import type { Change } from "../merge/change.ts";
import type { ChangeRun } from "./region-store.ts";

/** Buffers applied changes, so that many can be stored with one SQLite insert. */
export class PendingChanges {
  readonly #runs = new Map<RegionId, { readonly firstSeq: number; readonly texts: string[] }>();
  #chars = 0;

  get chars(): number {
    return this.#chars;
  }

  of(origin: RegionId): Omit<ChangeRun, "origin"> | undefined {
    return this.#runs.get(origin);
  }

  /** Each region's changes must be added in sequence, without gaps. */
  add({ origin, seq }: Change, text: string): void {
    const run = this.#runs.get(origin);
    if (run === undefined) this.#runs.set(origin, { firstSeq: seq, texts: [text] });
    else run.texts.push(text);
    this.#chars += text.length;
  }

  /** Empties the buffer into small rows, because reading one change loads its whole row. */
  take(): readonly ChangeRun[] {
    const taken: ChangeRun[] = [];
    for (const [origin, { firstSeq, texts }] of this.#runs) {
      let start = 0;
      let chars = 0;
      for (const [at, text] of texts.entries()) {
        chars += text.length;
        if (chars < ROW_CHARS && at + 1 < texts.length) continue;
        taken.push({ origin, firstSeq: firstSeq + start, texts: texts.slice(start, at + 1) });
        start = at + 1;
        chars = 0;
      }
    }
    this.clear();
    return taken;
  }

  clear(): void {
    this.#runs.clear();
    this.#chars = 0;
  }
}

/** Changes are added to one table row until their total length reaches this many characters. */
const ROW_CHARS = 32 * 1024;
