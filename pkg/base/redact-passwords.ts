import { distance } from "fastest-levenshtein";

/** Comments, quoted names, words and single characters, in Cypher or SQL. They may be unclosed. */
const TOKEN = /\/\*[\s\S]*?(?:\*\/|$)|(?:\/\/|--(?! ?[(>])).*|`[^`]*`?|\$?[\p{L}\p{N}_]+|\S/gu;
const COMMENT = /^(?:\/\*|\/\/|--)/;
const QUOTE = /^['"\u2018-\u201f]/;
/** Ends before the password in a URL or a connection string. */
const CONNECTION_PASSWORD =
  /:\/\/[^\s/:@]{0,256}:(?=[^\s/@]{1,256}@)|[\s?&;'"](?:password|pwd)=(?=[^\s'"])/i;
/** The procedures and functions of Neo4j, SQL Server and MongoDB that take a password. */
const PASSWORD_ROUTINE = /^(?:SP_)?(?:(?:CREATE|ADD|UPDATE|ALTER)_?(?:USER|LOGIN)|\w*PASSWORD)$/;
const PASSWORD_ABBREVIATIONS = ["PASS", "PASSWD", "PW", "PWD"];
const PASSWORD_PREFIXES = ["SET", "PLAINTEXT", "ENCRYPTED"];
const USER_VERBS = ["CREATE", "REPLACE", "ALTER"];
const USER_NOUNS = ["USER", "ROLE", "LOGIN"];
/** What may follow the name in a statement about a user. Anything else may be a password. */
const USER_KEYWORDS = `IF NOT EXISTS SET REMOVE PLAINTEXT ENCRYPTED CHANGE REQUIRED STATUS ACTIVE
  SUSPENDED HOME DATABASE ALL AUTH AS COPY OF RENAME TO WITH IN ROLE LOGIN NOLOGIN SUPERUSER
  CREATEDB CREATEROLE INHERIT REPLICATION IDENTIFIED BY USER`.split(/\s+/);
const NAME_PREFIXES = ["DATABASE", "OF", "ROLE"];
/** After a variable or column named `password`. */
const ASSIGNMENT = [".", "=", ":", "+", "["];

/** The tokens around one position, in upper case. They are empty outside the statement. */
interface Window {
  readonly before: string;
  readonly word: string;
  readonly after: string;
  readonly afterNext: string;
  /** The number of tokens before `word` in its statement. */
  readonly at: number;
}

/**
 * The offset from which a statement or script may contain a password; undefined if it sets none. It
 * need not be valid: a typing error, or another database's syntax, must not expose the password.
 */
export function passwordOffset(statement: string): number | undefined {
  // A backslash escapes a quote in Cypher, but not in SQL.
  const inSql = /\\['"]/.test(statement) ? scan(statement, false) : Infinity;
  const offset = Math.min(scan(statement, true), inSql);
  return offset === Infinity ? undefined : offset;
}

/**
 * Whether prose, such as a comment, quotes a password. Unlike in a statement, unknown words after
 * "create user" are no sign of one.
 */
export function quotesPassword(prose: string): boolean {
  const text = prose.replace(/(?<=\p{L})'(?=(?:s|t|re|ve|ll|d|m)\b)/gu, "");
  return scan(text, true, false) !== Infinity;
}

/** The statement for lists, logs and errors: it ends before a password. */
export function redactPasswords(statement: string): string {
  const offset = passwordOffset(statement);
  return offset === undefined ? statement : `${statement.slice(0, offset)}******`;
}

function scan(text: string, hasEscapes: boolean, isCode = true): number {
  const read = tokenReader(text, hasEscapes);
  let [current, next, afterNext] = [read(), read(), read()];
  let before = "";
  /** The position of the name, in a statement about a user. */
  let nameAt = Infinity;
  /** The position of the parenthesis in `dbms.security.NAME(`, however the name is spelt. */
  let securityCallAt = Infinity;
  for (let at = 0; current.word !== ""; at += 1) {
    const { word, start, end } = current;
    const window = { before, word, after: next.word, afterNext: afterNext.word, at };
    if (word === ";") {
      at = -1;
      nameAt = Infinity;
      securityCallAt = Infinity;
    } else if (nameAt === Infinity && isUserNoun(window)) nameAt = word === "CURRENT" ? at : at + 1;
    else if (precedesPassword(window, at > nameAt) && (isCode || isQuotedNext(window)))
      return next.start;
    else if (isCode && at > nameAt && !isUserClause(window)) return start;
    else if (word === "SECURITY" && next.word === ".") securityCallAt = at + 3;
    else if (QUOTE.test(word)) {
      const match = CONNECTION_PASSWORD.exec(text.slice(start, end));
      if (match !== null) return start + match.index + match[0].length;
    } else if (word === "(" && next.word !== ")") {
      if (at === securityCallAt || takesPassword(before, next.word)) return next.start;
    }
    before = word;
    [current, next, afterNext] = [next, afterNext, read()];
  }
  return Infinity;
}

/** Returns a function that reads the next token that is no comment. A string's word is its quote. */
function tokenReader(text: string, hasEscapes: boolean) {
  const pattern = new RegExp(TOKEN);
  return (): { readonly word: string; readonly start: number; readonly end: number } => {
    for (let match = pattern.exec(text); match !== null; match = pattern.exec(text)) {
      const [token] = match;
      if (COMMENT.test(token)) continue;
      if (token === "'" || token === '"') {
        let at = pattern.lastIndex;
        while (at < text.length && text[at] !== token)
          at += hasEscapes && text[at] === "\\" ? 2 : 1;
        pattern.lastIndex = Math.min(at + 1, text.length);
      }
      return { word: token.toUpperCase(), start: match.index, end: pattern.lastIndex };
    }
    pattern.lastIndex = text.length;
    return { word: "", start: text.length, end: text.length };
  };
}

const resembles = (word: string, keyword: string, editsMax = 2): boolean =>
  Math.abs(word.length - keyword.length) <= editsMax &&
  /^[A-Z]+$/.test(word) &&
  distance(word, keyword) <= editsMax;

/** Whether the word is the `USER` of `CREATE USER`, or the like. */
function isUserNoun({ before, word, after, at }: Window): boolean {
  if (word === "CURRENT") return before === "ALTER";
  // In `CREATE user = (…)`, the word is a variable.
  if (after === "=") return false;
  // In `ALTER TABLE t ALTER role …`, it is a column.
  if (at !== 1 && before !== "REPLACE")
    return (
      (before === "CREATE" || (before === "ALTER" && word === "USER")) && USER_NOUNS.includes(word)
    );
  return (
    (before === "ADD" || USER_VERBS.some((verb) => resembles(before, verb))) &&
    USER_NOUNS.some((noun) => resembles(word, noun))
  );
}

function isUserClause({ before, word }: Window): boolean {
  if (QUOTE.test(word)) return false;
  if (NAME_PREFIXES.includes(before) || word === "PASSWORD") return true;
  return USER_KEYWORDS.some((keyword) => resembles(word, keyword, keyword.length > 5 ? 1 : 0));
}

function precedesPassword(window: Window, isAboutUser: boolean): boolean {
  const { before, word, after, afterNext, at } = window;
  if (after === "" || before === ".") return false;
  if (word === "BY") return resembles(before, "IDENTIFIED");
  if (word === "SP_PASSWORD" || word === "SP_ADDLOGIN") return true;
  if (resembles(word, "IDENTIFIED") && (after === "WITH" || after === "VIA")) return at > 2;
  const isExact = word === "PASSWORD";
  if (!isExact && !PASSWORD_ABBREVIATIONS.includes(word) && !resembles(word, "PASSWORD"))
    return false;
  if (isExact && after === "CHANGE" && /^(?:NOT|REQUIRED)$/.test(afterNext)) return false;
  // MySQL's statement begins with `SET PASSWORD =`.
  const isSet = PASSWORD_PREFIXES.includes(before) && (at === 1 || !ASSIGNMENT.includes(after));
  return isAboutUser || isSet || after === "'";
}

/** One word may intervene, as in `PASSWORD FROM 'x'`. */
const isQuotedNext = ({ after, afterNext }: Window): boolean =>
  QUOTE.test(after) || QUOTE.test(afterNext);

const takesPassword = (routine: string, argument: string): boolean =>
  (QUOTE.test(argument) || argument === "{") && PASSWORD_ROUTINE.test(routine);
