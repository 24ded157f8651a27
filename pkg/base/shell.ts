/** Quotes the commands, options and settings that messages offer for pasting into a POSIX shell. */

import { printableLines } from "./printable.ts";

type Word = string | number;

/** Characters that no shell interprets. zsh expands a leading `=`. */
const PLAIN = /^(?!=)[\p{L}\p{M}\p{N}_@%+=:,./-]+$/u;

/**
 * Tags a template whose literal parts are shell syntax. The shell reads each value as exactly that
 * text, and each element of an array as a word of its own.
 *
 * @example sh`chown -R ${uid} ${directory}`
 */
export function sh(syntax: TemplateStringsArray, ...values: (Word | readonly Word[])[]): string {
  const words = values.map((value) => [value].flat().map(String).map(quote).join(" "));
  return String.raw({ raw: syntax }, ...words);
}

const isPrintable = (text: string): boolean =>
  !text.includes("\n") && printableLines(text) === text;

function quote(word: string): string {
  if (!isPrintable(word)) return quoteByPrintf(word);
  return PLAIN.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** Logs and terminals show control characters escaped, so the shell has to produce them itself. */
function quoteByPrintf(word: string): string {
  const body = word.replace(/\n+$/, "");
  const format = body.replace(/^-|[^\w ./-]/gu, (one) =>
    isPrintable(one) && !"-%\\'!".includes(one) ? one : octal(one),
  );
  // A command substitution drops trailing newlines. The third character of IFS is a newline.
  return `"$(printf '${format}')${`\${IFS#??}`.repeat(word.length - body.length)}"`;
}

function octal(character: string): string {
  const bytes = [...new TextEncoder().encode(character)];
  return bytes.map((byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}
