/** The text forms that `extra_float_digits` and `bytea_output` select instead of the default ones. */

/** The exact decimal digits of a double end in 5 right after `digits` significant ones. */
function isTie(value: number, digits: number): boolean {
  const exact = Math.abs(value).toExponential(100).replace(".", "");
  return /^50*e/.test(exact.slice(digits)) && Number(exact[digits - 1]) % 2 === 0;
}

/** Formats a finite float like C's `%.*g`, which rounds a tie to even. */
export function roundedFloatText(value: number, precision: number): string {
  if (value === 0) return Object.is(value, -0) ? "-0" : "0";
  const digits = Math.max(precision, 1);
  const rounded = isTie(value, digits)
    ? value.toExponential(digits).replace(/\.?5e/, "e")
    : value.toExponential(digits - 1);
  const [mantissa = "", power = ""] = rounded.split("e");
  const exponent = Number(power);
  if (exponent >= -4 && exponent < digits) return String(Number(rounded));
  const sign = exponent < 0 ? "-" : "+";
  return `${Number(mantissa)}e${sign}${String(Math.abs(exponent)).padStart(2, "0")}`;
}

export const escapedByteaText = (bytes: Uint8Array): string =>
  Buffer.from(bytes)
    .toString("latin1")
    .replace(/[^ -[\]-~]/g, (byte) =>
      byte === "\\" ? "\\\\" : `\\${byte.charCodeAt(0).toString(8).padStart(3, "0")}`,
    );
