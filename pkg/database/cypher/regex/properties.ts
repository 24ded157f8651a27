import { ANY_CHARACTER, type CharacterSet, complement, invalid, unsupported } from "./syntax.ts";

type Sets = ReadonlyMap<string, CharacterSet>;

const sets = (contents: Readonly<Record<string, string>>): Sets =>
  new Map(Object.entries(contents).map(([name, content]) => [name, `[${content}]`]));

const CATEGORY = /^(?:L[ultmoC]?|M[nec]?|N[dlo]?|Z[slp]?|C[cfosn]?|P[dsecoif]?|S[mcko]?)$/;
const IGNORABLE = String.raw`\x00-\x08\x0e-\x1b\x7f-\x9f\p{Cf}`;
const HEX_DIGIT = String.raw`\p{Nd}\p{Hex_Digit}`;
const GRAPHIC = complement(String.raw`[\p{Z}\p{Cc}\p{Cs}\p{Cn}]`);
const WORD = String.raw`\p{Alphabetic}\p{M}\p{Nd}\p{Pc}\p{Join_Control}`;
const ANY_CASE = String.raw`[\p{Lowercase}\p{Uppercase}\p{Lt}]`;

/** Names that are case-sensitive: the ASCII POSIX classes and the methods of `Character`. */
const NAMED = sets({
  all: ANY_CHARACTER,
  ASCII: String.raw`\x00-\x7f`,
  L1: String.raw`\x00-\xff`,
  LD: String.raw`\p{L}\p{Nd}`,
  Alnum: "0-9A-Za-z",
  Alpha: "A-Za-z",
  Blank: String.raw` \t`,
  Cntrl: String.raw`\x00-\x1f\x7f`,
  Digit: "0-9",
  Graph: String.raw`\x21-\x7e`,
  Lower: "a-z",
  Print: String.raw`\x20-\x7e`,
  Punct: String.raw`\x21-\x2f\x3a-\x40\x5b-\x60\x7b-\x7e`,
  Space: String.raw` \t-\r`,
  Upper: "A-Z",
  XDigit: "0-9A-Fa-f",
  javaAlphabetic: String.raw`\p{Alphabetic}`,
  javaDefined: String.raw`\P{Cn}`,
  javaDigit: String.raw`\p{Nd}`,
  javaIdentifierIgnorable: IGNORABLE,
  javaIdeographic: String.raw`\p{Ideographic}`,
  javaISOControl: String.raw`\p{Cc}`,
  javaJavaIdentifierPart: String.raw`\p{L}\p{Nl}\p{Sc}\p{Pc}\p{Nd}\p{Mc}\p{Mn}${IGNORABLE}`,
  javaJavaIdentifierStart: String.raw`\p{L}\p{Nl}\p{Sc}\p{Pc}`,
  javaLetter: String.raw`\p{L}`,
  javaLetterOrDigit: String.raw`\p{L}\p{Nd}`,
  javaLowerCase: String.raw`\p{Lowercase}`,
  javaMirrored: String.raw`\p{Bidi_Mirrored}`,
  javaSpaceChar: String.raw`\p{Z}`,
  javaTitleCase: String.raw`\p{Lt}`,
  javaUnicodeIdentifierPart: String.raw`\p{ID_Continue}\u2e2f${IGNORABLE}`,
  javaUnicodeIdentifierStart: String.raw`\p{ID_Start}\u2e2f`,
  javaUpperCase: String.raw`\p{Uppercase}`,
  javaWhitespace: String.raw`\t-\r\x1c-\x1f[\p{Z}--[\xa0\u2007\u202f]]`,
});

/** The POSIX classes under `(?U)` or with the prefix `Is`, by upper-case name. */
const UNICODE_POSIX = sets({
  ALNUM: String.raw`\p{Alphabetic}\p{Nd}`,
  ALPHA: String.raw`\p{Alphabetic}`,
  BLANK: String.raw`\p{Zs}\t`,
  CNTRL: String.raw`\p{Cc}`,
  DIGIT: String.raw`\p{Nd}`,
  GRAPH: GRAPHIC,
  LOWER: String.raw`\p{Lowercase}`,
  PRINT: String.raw`${GRAPHIC}\p{Zs}`,
  PUNCT: String.raw`\p{P}`,
  SPACE: String.raw`\p{White_Space}`,
  UPPER: String.raw`\p{Uppercase}`,
  XDIGIT: HEX_DIGIT,
});

/** The binary properties, which take the prefix `Is`, by upper-case name. */
const BINARY = sets({
  ALPHABETIC: String.raw`\p{Alphabetic}`,
  ASSIGNED: String.raw`\P{Cn}`,
  CONTROL: String.raw`\p{Cc}`,
  EMOJI: String.raw`\p{Emoji}`,
  EMOJI_COMPONENT: String.raw`\p{Emoji_Component}`,
  EMOJI_MODIFIER: String.raw`\p{Emoji_Modifier}`,
  EMOJI_MODIFIER_BASE: String.raw`\p{Emoji_Modifier_Base}`,
  EMOJI_PRESENTATION: String.raw`\p{Emoji_Presentation}`,
  EXTENDED_PICTOGRAPHIC: String.raw`\p{Extended_Pictographic}`,
  HEX_DIGIT,
  HEXDIGIT: HEX_DIGIT,
  IDEOGRAPHIC: String.raw`\p{Ideographic}`,
  JOIN_CONTROL: String.raw`\p{Join_Control}`,
  JOINCONTROL: String.raw`\p{Join_Control}`,
  LETTER: String.raw`\p{L}`,
  LOWERCASE: String.raw`\p{Lowercase}`,
  NONCHARACTER_CODE_POINT: String.raw`\p{Noncharacter_Code_Point}`,
  NONCHARACTERCODEPOINT: String.raw`\p{Noncharacter_Code_Point}`,
  PUNCTUATION: String.raw`\p{P}`,
  TITLECASE: String.raw`\p{Lt}`,
  UPPERCASE: String.raw`\p{Uppercase}`,
  WHITE_SPACE: String.raw`\p{White_Space}`,
  WHITESPACE: String.raw`\p{White_Space}`,
  WORD,
});

/** Under `(?i)`, a class of one case matches every case. */
const CASELESS: Sets = new Map([
  ["[a-z]", "[A-Za-z]"],
  ["[A-Z]", "[A-Za-z]"],
  [String.raw`[\p{Lowercase}]`, ANY_CASE],
  [String.raw`[\p{Uppercase}]`, ANY_CASE],
  [String.raw`[\p{Lt}]`, ANY_CASE],
  [String.raw`\p{Ll}`, String.raw`\p{LC}`],
  [String.raw`\p{Lu}`, String.raw`\p{LC}`],
  [String.raw`\p{Lt}`, String.raw`\p{LC}`],
]);

const ASCII_SHORTHANDS = sets({
  d: "0-9",
  h: String.raw` \t\xa0\u1680\u180e\u2000-\u200a\u202f\u205f\u3000`,
  s: String.raw` \t-\r`,
  v: String.raw`\n-\r\x85\u2028\u2029`,
  w: "0-9A-Z_a-z",
});
const UNICODE_SHORTHANDS = sets({ d: String.raw`\p{Nd}`, s: String.raw`\p{White_Space}`, w: WORD });

/** Returns the set of an escape such as `\d` or `\W`, or undefined for another letter. */
export function shorthandSet(letter: string, flags: ReadonlySet<string>): CharacterSet | undefined {
  const lower = letter.toLowerCase();
  const set =
    (flags.has("U") ? UNICODE_SHORTHANDS.get(lower) : undefined) ?? ASCII_SHORTHANDS.get(lower);
  return set === undefined || letter === lower ? set : complement(set);
}

/**
 * Returns the set of `\p{name}`.
 * @throws PatternError for an unknown name or a Unicode block
 */
export function propertySet(name: string, flags: ReadonlySet<string>): CharacterSet {
  if (name.startsWith("In") || /^(?:blk|block)=/i.test(name)) {
    const remedy = String.raw`use a script such as \p{IsGreek}, or a range such as [\u0370-\u03ff]`;
    throw unsupported(`the Unicode block \\p{${name}}`, remedy);
  }
  const set = findProperty(name, flags.has("U"));
  if (set === undefined) {
    const examples = String.raw`\p{L}, \p{Alpha}, \p{IsAlphabetic} or \p{IsLatin}`;
    throw invalid(`unknown character property \\p{${name}}; use a name such as ${examples}`);
  }
  return flags.has("i") ? (CASELESS.get(set) ?? set) : set;
}

function findProperty(name: string, isUnicode: boolean): CharacterSet | undefined {
  const [, key, value = ""] = /^(sc|script|gc|general_category)=(.*)$/is.exec(name) ?? [];
  if (key !== undefined) return /^s/i.test(key) ? scriptSet(value) : namedSet(value);
  if (!name.startsWith("Is"))
    return (isUnicode ? UNICODE_POSIX.get(name.toUpperCase()) : undefined) ?? namedSet(name);
  const bare = name.slice(2);
  const upper = bare.toUpperCase();
  return BINARY.get(upper) ?? UNICODE_POSIX.get(upper) ?? namedSet(bare) ?? scriptSet(bare);
}

function namedSet(name: string): CharacterSet | undefined {
  return CATEGORY.test(name) ? `\\p{${name}}` : NAMED.get(name);
}

/** Java ignores the case of a script's name, and JavaScript does not. */
function scriptSet(name: string): CharacterSet | undefined {
  if (!/^[A-Za-z_]+$/.test(name)) return undefined;
  const spelled = name
    .toLowerCase()
    .replace(/(?<=^|_|^sign(?=writing))./g, (initial) => initial.toUpperCase());
  try {
    return new RegExp(`\\p{Script=${spelled}}`, "v").source;
  } catch {
    return undefined;
  }
}
