import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { numericKey, shownNumeric } from "../tables/stored-numeric.ts";
import { fromBinary, toBinary } from "./binary.ts";
import { add, divide, modulo, multiply, roundNumeric, subtract, toNumeric } from "./decimal.ts";
import { numericText, parseNumeric } from "./numeric.ts";
import type { TextContext } from "./text.ts";

/** The model: `units` times ten to the power of minus `scale`. */
interface Fixed {
  readonly units: bigint;
  readonly scale: number;
}

const fixed = (digitsMax: number): fc.Arbitrary<Fixed> =>
  fc
    .tuple(fc.bigInt(-(10n ** BigInt(digitsMax)), 10n ** BigInt(digitsMax)), fc.nat(3), fc.nat(25))
    .map(([units, zeros, scale]) => ({ units: units * 10n ** BigInt(zeros), scale }));
/** The longest ones are multiplied and divided as `bigint`s. */
const value = fc.oneof(fixed(1), fixed(6), fixed(40), fixed(1_500));
const RUNS = { seed: 1, numRuns: 200 };

const magnitude = (units: bigint): bigint => (units < 0n ? -units : units);

function textOf({ units, scale }: Fixed): string {
  const digits = String(magnitude(units)).padStart(scale + 1, "0");
  const fraction = scale === 0 ? "" : `.${digits.slice(-scale)}`;
  return `${units < 0n ? "-" : ""}${digits.slice(0, digits.length - scale)}${fraction}`;
}

const cellOf = (one: Fixed): string => parseNumeric(textOf(one));
const atScale = ({ units, scale }: Fixed, to: number): bigint => units * 10n ** BigInt(to - scale);

/** Rounds half away from zero. */
function rounded(dividend: bigint, divisor: bigint): bigint {
  const size = (2n * magnitude(dividend) + magnitude(divisor)) / (2n * magnitude(divisor));
  return dividend < 0n === divisor < 0n ? size : -size;
}

describe("numeric", () => {
  it("keeps every digit and the scale in the text and binary formats", async () => {
    const context = {} as TextContext;
    const check = fc.property(value, (one) => {
      const cell = cellOf(one);
      expect(numericText(cell)).toBe(textOf(one));
      expect(fromBinary(toBinary(cell, "numeric", context), "numeric", context)).toBe(cell);
    });
    await fc.assert(check, RUNS);
  });

  it.each([
    ["0.00", "0000000000000002"],
    ["-12345.678", "0003000140000003000109291a7c"],
    ["0.00001", "0001fffe0000000503e8"],
    ["1e8", "00010002000000000001"],
    ["NaN", "00000000c0000000"],
  ])("sends %s as PostgreSQL's numeric_send does", (text, hex) => {
    expect(toBinary(parseNumeric(text), "numeric", {} as TextContext).toString("hex")).toBe(hex);
  });

  it("sorts as text, without its trailing spaces, in the order of the values", async () => {
    const check = fc.property(value, value, (a, b) => {
      const [x, y] = [cellOf(a).trimEnd(), cellOf(b).trimEnd()];
      const [p, q] = [atScale(a, 25), atScale(b, 25)];
      expect([x < y, x === y, numericKey(x) === numericKey(y)]).toEqual([p < q, p === q, p === q]);
    });
    await fc.assert(check, RUNS);
    const ascending = [
      "-inf",
      "-1e131071",
      "-1.23",
      "-1.2",
      "-1e-16383",
      "0",
      "1e-16383",
      "inf",
      "nan",
    ];
    expect(ascending.map(parseNumeric).sort()).toEqual(ascending.map(parseNumeric));
  });

  it("computes as integer arithmetic on the scaled values does", async () => {
    const check = fc.property(value, value, fc.nat(25), (a, b, digits) => {
      const [x, y] = [toNumeric(cellOf(a)), toNumeric(cellOf(b))];
      const scale = Math.max(a.scale, b.scale);
      const [p, q] = [atScale(a, scale), atScale(b, scale)];
      expect(add(x, y)).toBe(cellOf({ units: p + q, scale }));
      expect(subtract(x, y)).toBe(cellOf({ units: p - q, scale }));
      expect(multiply(x, y)).toBe(cellOf({ units: a.units * b.units, scale: a.scale + b.scale }));
      const units = rounded(atScale(a, 25), 10n ** BigInt(25 - digits));
      expect(roundNumeric(cellOf(a), digits)).toBe(cellOf({ units, scale: digits }));
      if (q === 0n) return;
      expect(modulo(x, y)).toBe(cellOf({ units: p % q, scale }));
      const result = toNumeric(divide(x, y)).scale;
      expect(divide(x, y)).toBe(
        cellOf({ units: rounded(p * 10n ** BigInt(result), q), scale: result }),
      );
    });
    await fc.assert(check, RUNS);
  });

  it("gives a short fraction the key that released versions give it", async () => {
    const fractions = fc.double({ noNaN: true }).map((one) => Number(one.toPrecision(15)));
    const check = fc.property(fractions, (double) => {
      fc.pre(Number.isFinite(double) && (!Number.isInteger(double) || Math.abs(double) >= 1e21));
      expect(numericKey(shownNumeric(double, 0))).toBe(String(double));
    });
    await fc.assert(check, RUNS);
  });
});
