/** Encodes the few WebAssembly instructions that the SIMD kernel uses, under their standard names. */

export type Code = readonly number[];

export const I32 = 0x7f;
export const V128 = 0x7b;

/** LEB128 of a non-negative integer, valid as both the signed and the unsigned encoding. */
const leb = (value: number): Code =>
  value < 0x40 ? [value] : [(value & 0x7f) | 0x80, ...leb(value >>> 7)];

const simd =
  (opcode: number, ...immediates: Code) =>
  (...operands: readonly Code[]): Code => [...operands.flat(), 0xfd, ...leb(opcode), ...immediates];

const plain =
  (...bytes: Code) =>
  (...operands: readonly Code[]): Code => [...operands.flat(), ...bytes];

export const local = {
  get: (index: number): Code => [0x20, index],
  set: (index: number, value: Code): Code => [...value, 0x21, index],
};

export const i32 = {
  const: (value: number): Code => [0x41, ...leb(value)],
  add: plain(0x6a),
  lt_u: plain(0x49),
};

export const f64 = { add: plain(0xa0), store: plain(0x39, 3, 0) };

export const v128 = {
  zero: simd(0x0c, ...new Array<number>(16).fill(0))(),
  load: (offset: number, address: Code): Code => simd(0x00, 4, ...leb(offset))(address),
  load64_zero: (offset: number, address: Code): Code => simd(0x5d, 3, ...leb(offset))(address),
};

export const f64x2 = {
  add: simd(0xf0),
  sub: simd(0xf1),
  mul: simd(0xf2),
  promote_low_f32x4: simd(0x5f),
  extract_lane: (lane: number, value: Code): Code => simd(0x21, lane)(value),
};

/** A `loop` that runs its body, and repeats it while the condition holds. */
export function doWhile(body: readonly Code[], condition: Code): Code {
  return [0x03, 0x40, ...body.flat(), ...condition, 0x0d, 0, 0x0b];
}

/** An exported function without results. */
export interface WasmFunction {
  readonly name: string;
  readonly parameters: Code;
  readonly locals: Code;
  readonly body: Code;
}

const list = (items: readonly Code[]): Code => [...leb(items.length), ...items.flat()];
const sized = (bytes: Code): Code => [...leb(bytes.length), ...bytes];
const section = (id: number, items: readonly Code[]): Code => [id, ...sized(list(items))];
const nameOf = (name: string): Code => sized([...Buffer.from(name)]);

/** A module that exports its functions, and a `memory` of a fixed number of 64 KiB pages. */
export function encodeModule(functions: readonly WasmFunction[], pages: number): Uint8Array {
  const types = functions.map(({ parameters }) => [0x60, ...sized(parameters), 0]);
  const typeIndexes = functions.map((_, index) => [index]);
  const exported = functions.map(({ name }, index) => [...nameOf(name), 0, index]);
  const bodies = functions.map(({ locals, body }) =>
    sized([...list(locals.map((type) => [1, type])), ...body, 0x0b]),
  );
  return Uint8Array.from([
    ...[0, ...Buffer.from("asm"), 1, 0, 0, 0],
    ...section(1, types),
    ...section(3, typeIndexes),
    ...section(5, [[1, pages, pages]]),
    ...section(7, [...exported, [...nameOf("memory"), 2, 0]]),
    ...section(10, bodies),
  ]);
}
