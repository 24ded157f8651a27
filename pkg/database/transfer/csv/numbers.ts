/** Numbers as people write them, with a decimal point or comma, and with digit groups. */

export type Decimal = "." | ",";

const ZERO = 0x30;
const SPACES = "\u00a0\u202f\u2009'’";
const grammar = (decimal: string, group: string) =>
  new RegExp(
    String.raw`^[-−+]?(?:(?:\d+|[1-9]\d{0,2}(?:[${group}${SPACES}]\d{3})+|[1-9]\d{0,2}(?: \d{3})+(?=[${decimal}]))(?:[${decimal}]\d+)?|[${decimal}]\d+)(?:[eE][-+]?\d+)?$`,
  );
const GRAMMARS = { ".": grammar(".", ","), ",": grammar(",", ".") };

export const isNumber = (text: string, decimal: Decimal): boolean => GRAMMARS[decimal].test(text);

/** @returns the number in JSON's notation; undefined if the text is not one */
export function normalizeNumber(text: string, decimal: Decimal): string | undefined {
  if (!isNumber(text, decimal)) return undefined;
  const ungrouped = text.replace(decimal === "." ? /[^-−+.\deE]/g : /[^-−+,\deE]/g, "");
  return ungrouped.replace(",", ".").replace("−", "-").replace(/^\+/, "");
}

/** Stands for a missing value in a column that does not hold text. */
export const NULL_MARKER = /^(\\N|null|n\/a|#n\/a|na)$/i;

/** Whether the text is a 64-bit integer in the form in which it would be printed. */
export const isCanonicalInteger = (text: string): boolean =>
  /^(0|-?[1-9]\d{0,18})$/.test(text) &&
  (text.length < 19 || BigInt.asIntN(64, BigInt(text)) === BigInt(text));

/** Rewrites the integers `007` and `+7` as `7`. */
export function withoutPadding(text: string): string {
  // Both signs precede 0 in ASCII.
  return text.charCodeAt(0) > ZERO ? text : text.replace(/^(?:\+|(-))?0*(?=\d+$)/, "$1");
}

/** @returns undefined unless the text is an integer of up to 15 digits, as it would be printed */
export function plainInteger(text: string): number | undefined {
  const start = text[0] === "-" ? 1 : 0;
  const digits = text.length - start;
  if (digits === 0 || digits > 15 || (text[start] === "0" && text.length > 1)) return undefined;
  let value = 0;
  for (let at = start; at < text.length; at += 1) {
    const digit = text.charCodeAt(at) - ZERO;
    if (digit < 0 || digit > 9) return undefined;
    value = 10 * value + digit;
  }
  return start === 0 ? value : -value;
}
