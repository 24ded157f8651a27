import { crc32 } from "node:zlib";
import type { Batch, Shown, Summary } from "./protocol.ts";

/** @returns up to `rowsMax` rows, and the rest if any; the summary stays with the last row */
export function splitBatch(batch: Batch, rowsMax: number): readonly [Batch, Batch | undefined] {
  const { rows, ends, summary } = batch;
  if (rowsMax < 0 || ends.length <= rowsMax) return [batch, undefined];
  const end = ends[rowsMax - 1] ?? 0;
  const others = ends.slice(rowsMax).map((at) => at - end);
  return [
    { rows: slice(rows, 0, end), ends: ends.slice(0, rowsMax) },
    { rows: slice(rows, end), ends: others, summary },
  ];
}

function slice(rows: Batch["rows"], from: number, to?: number): Batch["rows"] {
  return typeof rows === "string" ? rows.slice(from, to) : rows.subarray(from, to);
}

export const NOTHING_SHOWN: Shown = { rows: 0, checksum: 0, isWhole: false };

export function showMore(shown: Shown, { rows, ends, summary }: Batch): Shown {
  return {
    rows: shown.rows + ends.length,
    checksum: rows.length === 0 ? shown.checksum : crc32(rows as string, shown.checksum),
    isWhole: shown.isWhole || summary !== undefined,
  };
}

export const NO_ROWS: Batch = { rows: "", ends: [] };

function joinBatches(first: Batch, second: Batch): Batch {
  if (first.ends.length === 0) return second;
  const rows =
    typeof first.rows === "string"
      ? first.rows + second.rows
      : Buffer.concat([first.rows, second.rows as Uint8Array]);
  const ends = second.ends.map((end) => end + first.rows.length);
  return { rows, ends: [...first.ends, ...ends], summary: second.summary };
}

/** One statement's rows on their way to the client, which takes as many at a time as it wants. */
export class ClientRows {
  readonly #next: () => Promise<Batch>;
  #ready: Batch | undefined;
  #shown = NOTHING_SHOWN;
  /** All that was shown, while it is no more than `keptMax`. */
  #kept: Batch | undefined = NO_ROWS;
  readonly #keptMax: number;

  /** @param keptMax - characters or bytes of shown rows to keep */
  constructor(first: Batch, next: () => Promise<Batch>, keptMax: number) {
    this.#next = next;
    this.#keptMax = keptMax;
    if (first.ends.length > 0 || first.summary !== undefined) this.#ready = first;
  }

  get kept(): Batch | undefined {
    return this.#kept;
  }

  /** The next batch, without consuming it. */
  async ready(): Promise<Batch> {
    this.#ready ??= await this.#next();
    return this.#ready;
  }

  /** Like `ready`, but reads ahead to the end, or until there is more than `keptMax`. */
  async gather(): Promise<Batch> {
    let all = await this.ready();
    while (all.summary === undefined && all.rows.length <= this.#keptMax) {
      all = joinBatches(all, await this.#next());
      this.#ready = all;
    }
    return all;
  }

  get isReady(): boolean {
    return this.#ready !== undefined;
  }

  /** The summary, if the remaining rows are all here. */
  get readySummary(): Summary | undefined {
    return this.#ready?.summary;
  }

  get shown(): Shown {
    return this.#shown;
  }

  async fetch(rowsMax: number): Promise<Batch> {
    const [part, rest] = splitBatch(await this.ready(), rowsMax);
    this.#ready = rest;
    this.#shown = showMore(this.#shown, part);
    if (this.#kept !== undefined && this.#kept.rows.length + part.rows.length <= this.#keptMax)
      this.#kept = joinBatches(this.#kept, part);
    else this.#kept = undefined;
    return part;
  }

  /** Call after a replay, which may have changed the unfetched rows. */
  forget(): void {
    this.#ready = undefined;
  }

  replaceBy(all: Batch): void {
    this.#ready = all;
  }
}
