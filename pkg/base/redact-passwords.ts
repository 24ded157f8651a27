const MAY_HAVE_PASSWORD = /password|user|role/i;
/** Comments, quoted text, words and single characters, in Cypher or SQL. Quotes may be unclosed. */
const TOKEN =
  /\/\*[\s\S]*?(?:\*\/|$)|(?:\/\/|-- (?![(>])).*|'(?:[^'\\]|\\[\s\S])*'?|"(?:[^"\\]|\\[\s\S])*"?|`[^`]*`?|\$?[\p{L}\p{N}_]+|\S/gu;
const COMMENT = /^(?:\/\*|\/\/|-- )/;
const QUOTE = /^['"\u2018-\u201f]/;
const USER_VERBS = new Set(["CREATE", "REPLACE", "ALTER"]);
const PASSWORD_PREFIXES = new Set(["SET", "PLAINTEXT", "ENCRYPTED"]);
/** After a variable or column named `password`. */
const ASSIGNMENT = new Set([".", "=", ":", "+", "["]);
/** A password lies near the start of its statement, which bounds the work for a long script. */
const SCANNED_CHARS_MAX = 65_536;

/**
 * The offset from which a statement may contain a password; undefined if it sets none. The statement
 * need not be valid, so that a typing error does not expose the password.
 */
export function passwordOffset(statement: string): number | undefined {
  const text = statement.slice(0, SCANNED_CHARS_MAX);
  if (!MAY_HAVE_PASSWORD.test(text)) return undefined;
  const tokens = [...text.matchAll(TOKEN)].filter(([token]) => !COMMENT.test(token));
  const wordAt = (at: number): string => tokens[at]?.[0].toUpperCase() ?? "";
  /** The position of the name in a statement about a user. */
  let nameAt = Infinity;
  for (const [at, { index }] of tokens.entries()) {
    const [before, word, after] = [wordAt(at - 1), wordAt(at), wordAt(at + 1)];
    if (word === ";") nameAt = Infinity;
    else if (word === "CURRENT" && before === "ALTER") nameAt = at;
    else if ((word === "USER" || word === "ROLE") && USER_VERBS.has(before) && after !== "=")
      nameAt = at + 1;
    else if (at > nameAt && QUOTE.test(word)) return index;
    else if (word === "PASSWORD" && before !== "." && after !== "") {
      if (after === "CHANGE" && /^(?:NOT|REQUIRED)$/.test(wordAt(at + 2))) continue;
      const isSet = PASSWORD_PREFIXES.has(before) && !ASSIGNMENT.has(after);
      if (at > nameAt || isSet || after.startsWith("'")) return tokens[at + 1]?.index;
    }
  }
  return undefined;
}

/** The statement for lists, logs and errors: it ends before a password. */
export function redactPasswords(statement: string): string {
  const offset = passwordOffset(statement);
  return offset === undefined ? statement : `${statement.slice(0, offset)}******`;
}
