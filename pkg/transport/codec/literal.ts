import { invariant } from "../../base/index.ts";

/** Constant ASCII text, such as a field name, which is compared and written four bytes at a time. */
export interface Literal {
  readonly length: number;
  /** The little-endian words that precede `lastWord`, or overlap it. */
  readonly words: Int32Array;
  /** The last four bytes. */
  readonly lastWord: number;
}

export function literal(text: string): Literal {
  const bytes = Buffer.from(text, "latin1");
  const { length } = bytes;
  invariant(length >= 4, "a literal must have at least four bytes");
  const words = Int32Array.from({ length: (length - 1) >> 2 }, (_, at) =>
    bytes.readInt32LE(4 * at),
  );
  return { length, words, lastWord: bytes.readInt32LE(length - 4) };
}
