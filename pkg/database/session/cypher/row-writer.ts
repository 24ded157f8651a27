import { Packer, toJson, type Value } from "../../../storage/values/index.ts";
import { QUERY_LIMITS } from "../limits.ts";
import type { RowFormat } from "./protocol.ts";

/** Encodes rows into a `Batch`. */
export interface RowWriter {
  /** Bytes, or characters of JSON, since the last `take`. */
  readonly size: number;
  add(row: readonly Value[]): void;
  take(): { readonly rows: Uint8Array | string; readonly ends: readonly number[] };
}

export function rowWriter(format: RowFormat): RowWriter {
  return format.kind === "json" ? new JsonRows(format.jsonFormat) : new PackedRows(format);
}

class PackedRows implements RowWriter {
  readonly #packer: Packer;
  #ends: number[] = [];

  constructor(format: RowFormat & { readonly kind: "packstream" }) {
    this.#packer = new Packer(format);
  }

  get size(): number {
    return this.#packer.length;
  }

  add(row: readonly Value[]): void {
    this.#packer.pack(row);
    this.#ends.push(this.#packer.length);
  }

  take() {
    const ends = this.#ends;
    this.#ends = [];
    // Sending a view to another thread would copy its whole buffer.
    const rows = new Uint8Array(this.#packer.bytes);
    // The writer lives as long as its transaction, and must not keep the buffer of a large row.
    if (rows.length > 2 * QUERY_LIMITS.batchBytes) this.#packer.take();
    else this.#packer.clear();
    return { rows, ends };
  }
}

class JsonRows implements RowWriter {
  readonly #jsonFormat: (RowFormat & { readonly kind: "json" })["jsonFormat"];
  #texts: string[] = [];
  #ends: number[] = [];
  #size = 0;

  constructor(jsonFormat: (RowFormat & { readonly kind: "json" })["jsonFormat"]) {
    this.#jsonFormat = jsonFormat;
  }

  get size(): number {
    return this.#size;
  }

  add(row: readonly Value[]): void {
    const text = JSON.stringify(row.map((value) => toJson(value, this.#jsonFormat)));
    this.#texts.push(text);
    this.#size += text.length;
    this.#ends.push(this.#size);
  }

  take() {
    const [rows, ends] = [this.#texts.join(""), this.#ends];
    this.#texts = [];
    this.#ends = [];
    this.#size = 0;
    return { rows, ends };
  }
}
