/** Splits text into words by Unicode Standard Annex #29, with the result of Lucene's tokenizer. */

import * as C from "./character-classes.ts";

/** A longer word is split, in UTF-16 code units. */
const TOKEN_LENGTH_MAX = 255;

/** @param isCjk - the token is entirely Han, Hiragana, Katakana or Hangul */
export type OnToken = (start: number, end: number, isCjk: boolean) => void;

// States of the automaton that recognizes a word. It may end in those from `LETTER` on.
const START = 1;
const AFTER_MID_LETTER = 2;
const AFTER_MID_NUMBER = 3;
const AFTER_DOUBLE_QUOTE = 4;
const LETTER = 5;
const HEBREW = 6;
const AFTER_HEBREW_QUOTE = 7;
const NUMBER = 8;
const KATAKANA = 9;
const CONNECTED = 10;

type Transitions = Readonly<Record<number, number>>;

const LETTERS: Transitions = { [C.LETTER]: LETTER, [C.HANGUL]: LETTER, [C.HEBREW]: HEBREW };
const ALPHANUMERIC: Transitions = { ...LETTERS, [C.DIGIT]: NUMBER, [C.CONNECTOR]: CONNECTED };
const inside = (mid: number, state: number): Transitions => ({
  ...ALPHANUMERIC,
  [mid]: state,
  [C.MID_BOTH]: state,
  [C.SINGLE_QUOTE]: state,
});

const AUTOMATON: Readonly<Record<number, Transitions>> = {
  [START]: { ...ALPHANUMERIC, [C.KATAKANA]: KATAKANA, [C.CONNECTOR]: START },
  [AFTER_MID_LETTER]: { ...LETTERS, [C.HEBREW]: LETTER },
  [AFTER_MID_NUMBER]: { [C.DIGIT]: NUMBER },
  [AFTER_DOUBLE_QUOTE]: { [C.HEBREW]: AFTER_HEBREW_QUOTE },
  [LETTER]: inside(C.MID_LETTER, AFTER_MID_LETTER),
  [HEBREW]: {
    ...inside(C.MID_LETTER, AFTER_MID_LETTER),
    [C.SINGLE_QUOTE]: AFTER_HEBREW_QUOTE,
    [C.DOUBLE_QUOTE]: AFTER_DOUBLE_QUOTE,
  },
  [AFTER_HEBREW_QUOTE]: ALPHANUMERIC,
  [NUMBER]: inside(C.MID_NUMBER, AFTER_MID_NUMBER),
  [KATAKANA]: { [C.KATAKANA]: KATAKANA, [C.CONNECTOR]: CONNECTED },
  [CONNECTED]: { ...ALPHANUMERIC, [C.KATAKANA]: KATAKANA },
};

/** The next state by state and class; 0 if there is none. */
const NEXT = Uint8Array.from({ length: (CONNECTED + 1) * 16 }, (_, at) => {
  const [state, found] = [at >> 4, at & C.CLASS_MASK];
  return found === C.EXTEND ? state : (AUTOMATON[state]?.[found] ?? 0);
});

const MARKS = String.raw`(?:(?![\ufe0e\ufe0f\u200b])[\p{Grapheme_Extend}\p{Mc}\p{Cf}\p{Emoji_Modifier}])*`;
const PICTOGRAPH = String.raw`[\p{Extended_Pictographic}\p{Emoji_Modifier}]${MARKS}\ufe0f?`;
const FLAG_HALF = String.raw`\p{Regional_Indicator}[\p{Grapheme_Extend}\u200d]*`;
const EMOJI = new RegExp(
  [
    String.raw`\u200d*${PICTOGRAPH}(?:\u200d*(?<=\u200d)${PICTOGRAPH})*`,
    String.raw`[#*]\ufe0f?\u20e3${MARKS}`,
    FLAG_HALF + FLAG_HALF,
  ].join("|"),
  "uy",
);

export function tokenize(text: string, onToken: OnToken): void {
  for (let start = 0; start < text.length;) {
    const codePoint = text.codePointAt(start) as number;
    const next = start + (codePoint > 0xffff ? 2 : 1);
    const flags = C.classify(codePoint);
    const found = flags & C.CLASS_MASK;
    const limit = Math.min(text.length, start + TOKEN_LENGTH_MAX);
    let end = start;
    if (found >= C.LETTER && found <= C.CONNECTOR) end = endOfWord(text, start, limit);
    else if (found === C.IDEOGRAPH) end = endOfRun(text, next, limit, C.EXTEND);
    else if (flags & C.STARTS_UNSPACED) end = endOfRun(text, next, limit, C.UNSPACED);
    if (flags & C.STARTS_EMOJI) end = Math.max(end, endOfEmoji(text, start, limit));
    if (end > start) {
      const isSyllabic = found === C.HANGUL || found === C.KATAKANA;
      const isCjk = isSyllabic ? endOfRun(text, next, end, found) === end : found === C.IDEOGRAPH;
      onToken(start, end, isCjk);
    }
    start = Math.max(end, next);
  }
}

/** The end of the longest word; `start` if there is none. */
function endOfWord(text: string, start: number, limit: number): number {
  let end = start;
  for (let at = start, state = START; at < limit;) {
    const codePoint = text.codePointAt(at) as number;
    at += codePoint > 0xffff ? 2 : 1;
    state = NEXT[(state << 4) | (C.classify(codePoint) & C.CLASS_MASK)] as number;
    if (state === 0 || at > limit) break;
    if (state >= LETTER) end = at;
  }
  return end;
}

/** The end of the characters of one class, with their marks. */
function endOfRun(text: string, start: number, limit: number, wanted: number): number {
  let at = start;
  while (at < limit) {
    const codePoint = text.codePointAt(at) as number;
    const next = at + (codePoint > 0xffff ? 2 : 1);
    const found = C.classify(codePoint) & C.CLASS_MASK;
    if (next > limit || (found !== wanted && found !== C.EXTEND)) break;
    at = next;
  }
  return at;
}

function endOfEmoji(text: string, start: number, limit: number): number {
  EMOJI.lastIndex = 0;
  return EMOJI.test(text.slice(start, limit)) ? start + EMOJI.lastIndex : start;
}
