/** Escapes the characters with which a user's text could control or reorder a display. */

/** Longer values are truncated. */
const VALUE_CHARACTERS_MAX = 10_000;

/** Control and format characters: terminal escapes, line breaks and bidirectional overrides. */
const CONTROL_CHARACTERS = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** The same without white space, and without the joiners that emoji and some scripts need. */
const DISPLAY_CONTROLS = /(?![\t\n]|\r\n)[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;

const escaped = (character: string) =>
  character === "\n" ? "\\n" : `\\u{${character.codePointAt(0)?.toString(16)}}`;

/** Escapes untrusted text so that it is safe to print on one terminal line. */
export function printable(text: string): string {
  const isTruncated = text.length > VALUE_CHARACTERS_MAX;
  const shown = (isTruncated ? text.slice(0, VALUE_CHARACTERS_MAX) : text).replace(
    CONTROL_CHARACTERS,
    escaped,
  );
  return isTruncated ? `${shown}… (${text.length} characters)` : shown;
}

/** Like `printable`, but keeps newlines and does not truncate. */
export function printableLines(text: string): string {
  return text.replace(CONTROL_CHARACTERS, (one) => (one === "\n" ? one : escaped(one)));
}

/** For whole output and for prose: keeps tabs, line ends and joiners. */
export function printableText(text: string): string {
  return text.replace(DISPLAY_CONTROLS, escaped);
}

/** Uses JSON's own escapes, so that the result parses to the same value. */
export function printableJson(json: string): string {
  return json.replace(DISPLAY_CONTROLS, (one) => {
    return `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`;
  });
}
