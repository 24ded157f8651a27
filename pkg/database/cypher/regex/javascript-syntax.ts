const LEADING_FLAGS = /^\(\?([ims]+)\)/;
/** Without the `u` flag, JavaScript reads an unknown escape as a letter instead of rejecting it. */
const ESCAPE = /\\(.)/gs;
const AMBIGUOUS_LETTER = /(?![bBdDfnrsStwW])[a-zA-Z]/;

/**
 * Compiles a pattern as JavaScript, which is how released versions read all patterns. Use it only for
 * a pattern that has no meaning in Java, such as `\p{Letter}` or one with an unescaped brace.
 * @returns undefined if the pattern is invalid or ambiguous in JavaScript too
 */
export function compileAsJavaScript(pattern: string): RegExp | undefined {
  const [prefix = "", flags = ""] = LEADING_FLAGS.exec(pattern) ?? [];
  const body = pattern.slice(prefix.length);
  const escaped = Array.from(body.matchAll(ESCAPE), ([, character]) => character as string);
  const isPlain = !escaped.some((character) => AMBIGUOUS_LETTER.test(character));
  for (const all of isPlain ? [`${flags}u`, flags] : [`${flags}u`]) {
    try {
      return new RegExp(`^(?:${new RegExp(body, all).source})$`, all);
    } catch {
      // Try the next syntax.
    }
  }
  return undefined;
}
