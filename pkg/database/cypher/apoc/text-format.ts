/** `apoc.text.format`: the general, integral and floating-point conversions of Java's `Formatter`. */

import {
  type Float,
  type Integer,
  toNumber,
  typeName,
  type Value,
} from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import { badArgument } from "./config.ts";
import type { List } from "./define.ts";
import { localeOf, textOf } from "./value-text.ts";

const SPECIFIER = /%(?:([1-9]\d*)\$)?([-+ 0,(#<]*)(\d*)(?:\.(\d+))?(.?)/gs;

/** The flags that each conversion takes, besides `-` and `<`. */
const FLAGS: Readonly<Record<string, string>> = {
  s: "",
  b: "",
  c: "",
  d: "+ 0,(",
  f: "+ 0,(",
  e: "+ 0(",
  x: "0#",
  o: "0#",
  "%": "",
  n: "",
};

interface Specifier {
  readonly text: string;
  readonly conversion: string;
  readonly flags: string;
  readonly width: number;
  readonly precision: number | undefined;
}

/** No FLOAT has a digit other than 0 beyond this many decimals. */
const DECIMALS_MAX = 400;

/** As in Java, it rounds the shortest decimal form half up, not the binary value. */
function decimalDigits(magnitude: number, precision: number, isScientific: boolean): string {
  if (precision > DECIMALS_MAX) {
    const zeros = "0".repeat(precision - DECIMALS_MAX);
    return decimalDigits(magnitude, DECIMALS_MAX, isScientific).replace(/e|$/, `${zeros}$&`);
  }
  const [mantissa = "", power = ""] = magnitude.toExponential().split("e");
  const digits = mantissa.replace(".", "");
  let exponent = Number(power);
  const count = precision + 1 + (isScientific ? 0 : exponent);
  const kept = BigInt(digits.padEnd(count, "0").slice(0, Math.max(0, count)));
  let rounded = String(kept + (digits.charAt(count) >= "5" ? 1n : 0n)).padStart(precision + 1, "0");
  if (isScientific && rounded.length > count) {
    rounded = rounded.slice(0, -1);
    exponent += 1;
  }
  const point = rounded.length - precision;
  const fixed = precision === 0 ? rounded : `${rounded.slice(0, point)}.${rounded.slice(point)}`;
  if (!isScientific) return fixed;
  return `${fixed}e${exponent < 0 ? "-" : "+"}${String(Math.abs(exponent)).padStart(2, "0")}`;
}

const separators = new Map<string, readonly string[]>();
const LOCALES_MAX = 100;

function separatorsOf(language: string): readonly string[] {
  if (separators.size >= LOCALES_MAX) separators.clear();
  const parts = separators.has(language)
    ? undefined
    : new Intl.NumberFormat(localeOf(language)).formatToParts(1_234_567.5);
  if (parts)
    separators.set(
      language,
      ["group", "decimal"].map((type) => parts.find((part) => part.type === type)?.value ?? ""),
    );
  return separators.get(language) as readonly string[];
}

function formatNumber(
  value: Integer | Float,
  { conversion, flags, width, precision = 6 }: Specifier,
  language: string,
): string {
  const number = toNumber(value);
  const pad = (prefix: string, digits: string, suffix = ""): string =>
    prefix +
    (flags.includes("0") && Number.isFinite(number)
      ? digits.padStart(width - prefix.length - suffix.length, "0")
      : digits) +
    suffix;
  if (conversion === "x" || conversion === "o") {
    const digits = BigInt.asUintN(64, BigInt(value as Integer)).toString(
      conversion === "x" ? 16 : 8,
    );
    return pad(flags.includes("#") ? (conversion === "x" ? "0x" : "0") : "", digits);
  }
  if (Number.isNaN(number)) return "NaN";
  const isWhole = conversion === "d" || !Number.isFinite(number);
  const plain = isWhole
    ? String(value).replace("-", "")
    : decimalDigits(Math.abs(number), precision, conversion === "e");
  const [group = "", decimal = ""] = separatorsOf(language);
  const [whole = "", ...rest] = plain.split(".");
  const digits = [
    flags.includes(",") ? whole.replace(/\B(?=(\d{3})+$)/g, group) : whole,
    ...rest,
  ].join(decimal);
  if (number < 0 || Object.is(number, -0))
    return flags.includes("(") ? pad("(", digits, ")") : pad("-", digits);
  return pad(/[+ ]/.exec(flags)?.[0] ?? "", digits);
}

function convert(value: Value, specifier: Specifier, language: string): string {
  const { conversion, precision, text } = specifier;
  if (conversion === "b") return String(value !== null && value !== false).slice(0, precision);
  const type = typeName(value);
  const isCharacter = conversion === "c" && type === "STRING";
  if (conversion === "s" || value === null || isCharacter) return textOf(value).slice(0, precision);
  if (type !== "INTEGER" && !(type === "FLOAT" && "ef".includes(conversion)))
    throw badArgument(`${text} cannot format a value of the type ${type}`);
  return conversion === "c"
    ? String.fromCodePoint(Number(value))
    : formatNumber(value as Integer, specifier, language);
}

export function format(
  template: string,
  values: List,
  language: string,
  run: ExecutionState,
): string {
  let next = 0;
  let at = -1;
  let length = 0;
  return template.replace(
    SPECIFIER,
    (text, index, flags: string, width, precision, letter: string) => {
      const conversion = "SBCEX".includes(letter) ? letter.toLowerCase() : letter;
      const allowed = FLAGS[conversion];
      const hasStrayPrecision = precision !== undefined && !"sbef".includes(conversion);
      if (
        allowed === undefined ||
        hasStrayPrecision ||
        [...flags].some((flag) => !`-<${allowed}`.includes(flag))
      )
        throw badArgument(
          `The format specifier ${text} is not supported: use %s, %d, %f, %e, %x, %o, %b, %c, %n or %%`,
        );
      if (conversion === "n" || conversion === "%") return conversion === "n" ? "\n" : "%";
      if (!flags.includes("<")) at = index === undefined ? next++ : Number(index) - 1;
      if (values[at] === undefined) throw badArgument(`The format specifier ${text} has no value`);
      const specifier = {
        text,
        conversion,
        flags,
        width: Number(width),
        precision: precision && Number(precision),
      };
      run.memory.check(2 * (length + specifier.width + Number(precision ?? 0)));
      run.memory.checkValue(values[at] as Value);
      const plain = convert(values[at] as Value, specifier, language);
      const cased = letter === conversion ? plain : plain.toUpperCase();
      length += Math.max(cased.length, specifier.width);
      return flags.includes("-") ? cased.padEnd(specifier.width) : cased.padStart(specifier.width);
    },
  );
}
