import { propertySet, shorthandSet } from "./properties.ts";
import type { Scanner } from "./scanner.ts";
import { type CharacterSet, complement, invalid, unsupported } from "./syntax.ts";

const CONTROLS: Readonly<Record<string, number>> = { a: 7, e: 27, f: 12, n: 10, r: 13, t: 9 };
const HEX = /[0-9A-Fa-f]/;
const CODE_POINT_MAX = 0x10ffff;

/**
 * Reads an escape that is valid both inside and outside a character class. The backslash has been
 * consumed.
 * @returns a code point for a literal, or else a set
 */
export function readEscape(scanner: Scanner): number | CharacterSet {
  const letter = scanner.nextRaw();
  if (letter === "") throw invalid("the pattern ends with a backslash");
  if (!/[0-9A-Za-z]/.test(letter)) return letter.codePointAt(0) as number;
  switch (letter) {
    case "0":
      return readOctal(scanner);
    case "x":
      return readHexadecimal(scanner);
    case "u":
      return readUtf16(scanner);
    case "c":
      return readControl(scanner);
    case "p":
      return readProperty(scanner);
    case "P":
      return complement(readProperty(scanner));
    case "N":
      throw unsupported(String.raw`character names (\N{…})`, String.raw`use \x{…}`);
  }
  const known = CONTROLS[letter] ?? shorthandSet(letter, scanner.flags);
  if (known === undefined) throw invalid(`\\${letter} is not a valid escape here`);
  return known;
}

function readOctal(scanner: Scanner): number {
  const digits = scanner.takeWhile(/[0-7]/, /[0-3]/.test(scanner.peek()) ? 3 : 2);
  if (digits === "") throw invalid(String.raw`\0 requires an octal digit`);
  return Number.parseInt(digits, 8);
}

function readDigits(scanner: Scanner, name: string, length: number): number {
  const digits = scanner.takeWhile(HEX, length);
  if (digits.length < length) throw invalid(`${name} requires ${length} hexadecimal digits`);
  return Number.parseInt(digits, 16);
}

function readHexadecimal(scanner: Scanner): number {
  if (!scanner.accept("{")) return readDigits(scanner, "\\x", 2);
  const codePoint = Number.parseInt(scanner.takeWhile(HEX), 16);
  scanner.expect("}", "\\x{");
  if (codePoint <= CODE_POINT_MAX) return codePoint;
  throw invalid(String.raw`\x{…} requires a code point from 0 to 10FFFF`);
}

/** Two escapes that form a surrogate pair denote one character. */
function readUtf16(scanner: Scanner): number {
  const unit = readDigits(scanner, "\\u", 4);
  if (unit < 0xd800 || unit > 0xdbff || scanner.peek() !== "\\") return unit;
  const following = [1, 2, 3].map((offset) => scanner.peekRaw(offset)).join("");
  if (!/^u[dD][c-fC-F]$/.test(following)) return unit;
  scanner.nextRaw();
  scanner.nextRaw();
  return String.fromCharCode(unit, readDigits(scanner, "\\u", 4)).codePointAt(0) as number;
}

function readControl(scanner: Scanner): number {
  const codePoint = scanner.next().codePointAt(0);
  if (codePoint === undefined) throw invalid(String.raw`\c requires a character`);
  return codePoint ^ 0x40;
}

function readProperty(scanner: Scanner): CharacterSet {
  if (!scanner.accept("{")) return propertySet(scanner.next(), scanner.flags);
  const name = scanner.takeWhile(/[^}]/);
  scanner.expect("}", "\\p{");
  return propertySet(name, scanner.flags);
}
