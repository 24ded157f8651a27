import type { Decimal } from "./numbers.ts";

/** How the numbers of one column are written, if they have this decimal separator. */
export class Spellings {
  readonly decimal: Decimal;
  /** The first value such as `3.10`, whose last zero a float does not keep. */
  padded: string | undefined;
  readonly fractionLengths = new Set<number>();
  /** The same for whole numbers such as `3` and `3.0`. */
  readonly #wholeLengths = new Set<number>();
  /** Whether a value has digit groups, an exponent, or an unusual sign or beginning. */
  #isIrregular = false;

  constructor(decimal: Decimal) {
    this.decimal = decimal;
  }

  /** False if no number can occur in two spellings, which saves a pass over the file. */
  get mayCollide(): boolean {
    return this.#isIrregular || this.#wholeLengths.size > 1 || unevenZeroIn([this]) !== undefined;
  }

  addPlainInteger(): void {
    this.#wholeLengths.add(0);
  }

  /** @param number - the result of `normalizeNumber` */
  add(text: string, number: string): void {
    this.#isIrregular ||=
      number !== text.replace(this.decimal, ".") || /e|^-?\.|^-0$/i.test(number);
    const fraction = /\.(\d+)$/.exec(number)?.[1] ?? "";
    if (fraction !== "") this.fractionLengths.add(fraction.length);
    if (!/[1-9]/.test(fraction)) this.#wholeLengths.add(fraction.length);
    else if (fraction.endsWith("0")) this.padded ??= text;
  }
}

/** Finds a trailing zero that no fixed number of decimals explains, and that may so have a meaning. */
export function unevenZeroIn(columns: readonly Spellings[]): string | undefined {
  const lengths = new Set(columns.flatMap(({ fractionLengths }) => [...fractionLengths]));
  return lengths.size > 1 ? columns.find(({ padded }) => padded !== undefined)?.padded : undefined;
}
