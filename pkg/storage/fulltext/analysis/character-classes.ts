/**
 * The Word_Break classes of Unicode Standard Annex #29. JavaScript does not expose that property, so
 * it is derived from the properties that define it.
 */

export const OTHER = 1;
export const LETTER = 2;
export const HEBREW = 3;
export const HANGUL = 4;
export const DIGIT = 5;
export const KATAKANA = 6;
/** ExtendNumLet, such as the underscore. */
export const CONNECTOR = 7;
export const MID_LETTER = 8;
export const MID_NUMBER = 9;
export const MID_BOTH = 10;
export const SINGLE_QUOTE = 11;
export const DOUBLE_QUOTE = 12;
/** Extend, Format and ZWJ, which belong to the preceding character. */
export const EXTEND = 13;
/** Han and Hiragana, in which each character is a token. */
export const IDEOGRAPH = 14;
/** Letters of Thai, Lao, Khmer and other scripts that are written without spaces. */
export const UNSPACED = 15;

export const CLASS_MASK = 15;
/** Flag: an emoji sequence can start with the character. */
export const STARTS_EMOJI = 16;
/** Flag: an `UNSPACED` letter, or a mark of such a script. */
export const STARTS_UNSPACED = 32;

const UNSPACED_SCRIPT =
  /[\p{sc=Thai}\p{sc=Lao}\p{sc=Myanmar}\p{sc=Khmer}\p{sc=Tai_Le}\p{sc=New_Tai_Lue}\p{sc=Tai_Tham}\p{sc=Tai_Viet}\p{sc=Ahom}]/u;
const UNSPACED_CHARACTER =
  /[\p{L}\p{M}\u109e\u109f\u19da\u19de\u19df\u1aa0-\u1aad\uaa77-\uaa79\uaade\uaadf\u{1173a}\u{1173b}\u{1173f}]/u;
const EMOJI_START = /[\p{Extended_Pictographic}\p{Emoji}\u200d]/u;

const isUnspaced = (character: string): boolean =>
  UNSPACED_SCRIPT.test(character) && UNSPACED_CHARACTER.test(character);

/** The first match decides. */
const DEFINITIONS: readonly (readonly [number, { test(character: string): boolean }])[] = [
  [OTHER, /\u200b/],
  [EXTEND, /[\p{Grapheme_Extend}\p{Mc}\p{Cf}\p{Emoji_Modifier}]/u],
  [KATAKANA, /[\p{sc=Katakana}\u3031-\u3035\u309b\u309c\u30a0\u30fc\uff70]/u],
  [DIGIT, /[\p{Nd}\u066b]/u],
  [UNSPACED, { test: isUnspaced }],
  [LETTER, /[\u3005\u303b]/],
  [IDEOGRAPH, /[\p{sc=Han}\p{sc=Hiragana}]/u],
  [OTHER, /\p{Ideographic}/u],
  [HEBREW, /(?=\p{Lo})\p{sc=Hebrew}/u],
  [HANGUL, /(?=\p{L})\p{sc=Hangul}/u],
  [LETTER, /[\p{Alphabetic}\u05f3]/u],
  [CONNECTOR, /[\p{Pc}\u202f]/u],
  [SINGLE_QUOTE, /'/],
  [DOUBLE_QUOTE, /"/],
  [MID_BOTH, /[.\u2018\u2019\u2024\ufe52\uff07\uff0e]/],
  [MID_LETTER, /[:\u00b7\u0387\u05f4\u2027\ufe13\ufe55\uff1a]/],
  [
    MID_NUMBER,
    /[,;\u037e\u0589\u060c\u060d\u066c\u07f8\u2044\ufe10\ufe14\ufe50\ufe54\uff0c\uff1b]/,
  ],
];

/** Filled on demand; 0 is unknown. The operating system maps only the pages that are written. */
let known: Uint8Array | undefined;

/** A code point's class, with its flags. */
export function classify(codePoint: number): number {
  known ??= new Uint8Array(0x110000);
  known[codePoint] ||= derive(String.fromCodePoint(codePoint));
  return known[codePoint] as number;
}

function derive(character: string): number {
  const found = DEFINITIONS.find(([, definition]) => definition.test(character))?.[0] ?? OTHER;
  const isEmoji = found !== DIGIT && EMOJI_START.test(character);
  return found | (isEmoji ? STARTS_EMOJI : 0) | (isUnspaced(character) ? STARTS_UNSPACED : 0);
}
