/**
 * The sums of `sums.ts` in WebAssembly SIMD, assembled at first use. Rows are copied into the
 * kernel's memory in chunks that stay in the processor's cache. Keeping all vectors there would save
 * the copy, but a WebAssembly memory can never be returned in part.
 */

import { LANES } from "./sums.ts";
import {
  type Code,
  doWhile,
  encodeModule,
  f64,
  f64x2,
  I32,
  i32,
  local,
  V128,
  v128,
  type WasmFunction,
} from "./wasm.ts";

/** The longest padded vector that the kernel takes. */
export const KERNEL_LENGTH_MAX = 4_096;
const CHUNK_ELEMENTS = 4_096;

// The memory holds the query as 64-bit floats, a chunk of rows, and one sum per row.
const ROWS_AT = 8 * KERNEL_LENGTH_MAX;
const SUMS_AT = ROWS_AT + 4 * CHUNK_ELEMENTS;

// The two parameters, then the locals.
const [QUERY_END, ROWS_END, QUERY, ROW, SUM, DIFFERENCE] = [0, 1, 2, 3, 4, 5];
/** Each accumulator holds two lanes. */
const ACCUMULATORS = [6, 7, 8, 9] as const;

const { get, set } = local;
const advance = (pointer: number, bytes: number): Code =>
  set(pointer, i32.add(get(pointer), i32.const(bytes)));

/** @param term - computes the terms of two elements of the query and two of the row */
function sumFunction(name: string, term: (query: Code, row: Code) => Code): WasmFunction {
  const [ab, cd, ef, gh] = ACCUMULATORS;
  const step = ACCUMULATORS.map((accumulator, pair) => {
    const query = v128.load(16 * pair, get(QUERY));
    const row = f64x2.promote_low_f32x4(v128.load64_zero(8 * pair, get(ROW)));
    return set(accumulator, f64x2.add(get(accumulator), term(query, row)));
  });
  const oneRow = [
    ...ACCUMULATORS.map((accumulator) => set(accumulator, v128.zero)),
    set(QUERY, i32.const(0)),
    doWhile(
      [...step, advance(QUERY, 8 * LANES), advance(ROW, 4 * LANES)],
      i32.lt_u(get(QUERY), get(QUERY_END)),
    ),
    set(ab, f64x2.add(f64x2.add(get(ab), get(cd)), f64x2.add(get(ef), get(gh)))),
    f64.store(get(SUM), f64.add(f64x2.extract_lane(0, get(ab)), f64x2.extract_lane(1, get(ab)))),
    advance(SUM, 8),
  ];
  const body = [
    set(ROW, i32.const(ROWS_AT)),
    set(SUM, i32.const(SUMS_AT)),
    doWhile(oneRow, i32.lt_u(get(ROW), get(ROWS_END))),
  ].flat();
  const locals = [I32, I32, I32, V128, ...ACCUMULATORS.map(() => V128)];
  return { name, parameters: [I32, I32], locals, body };
}

const functions = (): readonly WasmFunction[] => [
  sumFunction("dotProduct", f64x2.mul),
  sumFunction("squaredDistance", (query, row) => [
    ...set(DIFFERENCE, f64x2.sub(query, row)),
    ...f64x2.mul(get(DIFFERENCE), get(DIFFERENCE)),
  ]),
];

export type SumName = "dotProduct" | "squaredDistance";

type Exports = Readonly<Record<SumName, (queryEnd: number, rowsEnd: number) => void>> & {
  readonly memory: { readonly buffer: ArrayBuffer };
};

declare const WebAssembly: {
  readonly Module: new (bytes: Uint8Array) => object;
  readonly Instance: new (module: object) => { readonly exports: Exports };
};

export class SimdKernel {
  readonly #exports: Exports;
  readonly #query: Float64Array;
  readonly #rows: Float32Array;
  readonly #sums: Float64Array;
  #loaded: Float64Array | undefined;

  /** @throws if the process has no WebAssembly, no SIMD or too little address space */
  constructor() {
    const module = new WebAssembly.Module(encodeModule(functions(), 1));
    this.#exports = new WebAssembly.Instance(module).exports;
    const { buffer } = this.#exports.memory;
    this.#query = new Float64Array(buffer, 0, KERNEL_LENGTH_MAX);
    this.#rows = new Float32Array(buffer, ROWS_AT, CHUNK_ELEMENTS);
    this.#sums = new Float64Array(buffer, SUMS_AT, CHUNK_ELEMENTS / LANES);
  }

  /**
   * Writes the sum of the query with each row to `into`, from `at` on.
   * @param query - padded, and never changed
   */
  run(name: SumName, query: Float64Array, rows: Float32Array, into: Float64Array, at: number) {
    if (this.#loaded !== query) this.#query.set(query);
    this.#loaded = query;
    const chunk = CHUNK_ELEMENTS - (CHUNK_ELEMENTS % query.length);
    const sum = this.#exports[name];
    for (let start = 0, next = at; start < rows.length; start += chunk) {
      const part = rows.length <= chunk ? rows : rows.subarray(start, start + chunk);
      this.#rows.set(part);
      sum(8 * query.length, ROWS_AT + 4 * part.length);
      for (let row = 0; row * query.length < part.length; row += 1)
        into[next++] = this.#sums[row] as number;
    }
  }
}
