/** `to_char` of a number, in the C locale. */
import { unsupported } from "../errors.ts";
import { Exact, roundNumeric, toCell } from "../types/decimal.ts";
import { isFiniteNumeric, type NumericCell, numericSign, numericText } from "../types/numeric.ts";

/** Text beside the digits: a quoted string, the currency symbol, or a character with no meaning. */
const TEXT = String.raw`(?:"[^"\\]*"|L|[^\w.,"\\])*`;
const PATTERN = new RegExp(
  `^(FM)?(${TEXT})(SG|S|MI)?([90][90,G]*)?(?:([.D])([90]*))?(SG|S|MI|PR)?(${TEXT})$`,
  "i",
);

interface Pattern {
  readonly isFillMode: boolean;
  /** `9` is a digit, `0` a digit that is also shown as a leading or trailing zero, `,` a separator. */
  readonly integer: string;
  readonly hasPoint: boolean;
  readonly fraction: string;
  /** The notation of the sign; empty for a leading minus. */
  readonly sign: string;
  readonly isSignLast: boolean;
  readonly before: string;
  readonly after: string;
}

const literalText = (text: string): string =>
  text.replace(/"([^"]*)"|L/gi, (_, quoted = " ") => quoted);

function parsePattern(text: string): Pattern {
  const [match, fill, before = "", lead, integer = "", point, fraction = "", trail, after = ""] =
    PATTERN.exec(text) ?? [];
  const isPlain = /[90]$/.test(integer) || (integer === "" && fraction !== "");
  const isAfterPoint = point !== undefined && fraction === "" && (trail ?? after) !== "";
  if (
    match === undefined ||
    !isPlain ||
    (lead && trail) ||
    isAfterPoint ||
    (integer === "" && (lead || trail))
  )
    throw unsupported(`to_char of a number with "${text}"`);
  return {
    isFillMode: fill !== undefined,
    integer: integer.replace(/G/gi, ","),
    hasPoint: point !== undefined,
    fraction,
    sign: (lead ?? trail ?? "").toUpperCase(),
    isSignLast: trail !== undefined,
    before: literalText(before),
    after: literalText(after),
  };
}

/** The digits and separators before the point, with spaces for the positions that stay empty. */
function integerText(digits: string, slots: string): string {
  const positions = slots.replaceAll(",", "");
  const firstZero = positions.indexOf("0");
  const all = digits.padStart(firstZero < 0 ? 0 : positions.length - firstZero, "0");
  const padded = all.padStart(positions.length);
  let at = 0;
  return slots.replace(/./g, (slot) => {
    if (slot === ",") return padded[at - 1] === " " ? " " : ",";
    at += 1;
    return padded[at - 1] as string;
  });
}

/** What stands before the padding, directly before the digits, and after them. */
function signTexts(
  { sign, isSignLast, isFillMode }: Pattern,
  isNegative: boolean,
): readonly string[] {
  const blank = isFillMode ? "" : " ";
  if (sign === "PR") return isNegative ? ["", "<", ">"] : ["", blank, blank];
  const text = isNegative ? "-" : sign.startsWith("S") ? "+" : blank;
  if (isSignLast) return ["", "", text];
  return sign === "" || sign === "S" ? ["", text, ""] : [text, "", ""];
}

function formatted(rounded: NumericCell, isNegative: boolean, pattern: Pattern): string {
  if (!isFiniteNumeric(rounded)) throw unsupported("to_char of NaN or an infinity");
  const { isFillMode, integer, fraction } = pattern;
  let [digits = "", decimals = ""] = numericText(rounded).replace("-", "").split(".");
  const width = integer.replaceAll(",", "").length;
  if (digits.length > width) [digits, decimals] = ["#".repeat(width), "#".repeat(fraction.length)];
  if (isFillMode) {
    const significant = decimals.search(/0*$/);
    decimals = decimals.slice(0, Math.max(significant, fraction.lastIndexOf("0") + 1));
  }
  // The zero before the point is shown only if no digit follows it.
  const shown = integerText(digits === "0" && decimals !== "" ? "" : digits, integer);
  const showsPoint = fraction !== "" || (pattern.hasPoint && digits.includes("#"));
  const number = shown.trimStart() + (showsPoint ? `.${decimals}` : "");
  const padding = isFillMode ? "" : " ".repeat(shown.length - shown.trimStart().length);
  const [outer, inner, last] = signTexts(pattern, isNegative);
  return `${pattern.before}${outer}${padding}${inner}${number}${last}${pattern.after}`;
}

export function numberText(value: NumericCell, text: string): string {
  const pattern = parsePattern(text);
  const rounded = roundNumeric(value, pattern.fraction.length);
  return formatted(rounded, numericSign(rounded) < 0, pattern);
}

/**
 * A float is rounded from its exact value, half to even, and shows no more digits than it has.
 * @param precision - 15 for `double precision`, 6 for `real`
 */
export function floatNumberText(cell: number | string, text: string, precision: bigint): string {
  const value = Number(cell);
  const pattern = parsePattern(text);
  const exact = new Exact(value.toExponential(100));
  const integerDigits = Math.max(exact.toDP(0, Exact.ROUND_HALF_EVEN).e + 1, 1);
  if (pattern.fraction !== "" && integerDigits + pattern.fraction.length > precision)
    throw unsupported(
      `to_char of a float with more than ${precision} digits`,
      undefined,
      "cast it to numeric",
    );
  const scale = pattern.fraction.length;
  const rounded = toCell(exact.toDP(scale, Exact.ROUND_HALF_EVEN), scale);
  return formatted(rounded, exact.isNegative() || Object.is(value, -0), pattern);
}
