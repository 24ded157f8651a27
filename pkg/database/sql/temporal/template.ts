/** A pattern of a `to_char` or `to_timestamp` template, with its modifiers. */
export interface Pattern {
  readonly kind: "pattern";
  /** In upper case. */
  readonly name: string;
  /** As it was written, which decides the case of a name. */
  readonly written: string;
  /** `FM`: no padding. */
  readonly isFilled: boolean;
  /** `TM`: a localized name, which is English and not padded. */
  readonly isLocalized: boolean;
  readonly ordinal: "TH" | "th" | undefined;
}

export type TemplateItem =
  | Pattern
  /** One character. A `separator` is an unquoted blank or punctuation mark. */
  | { readonly kind: "separator" | "literal"; readonly text: string };

/** A name comes before its prefixes. */
const NAMES =
  `A.D. A.M. AD AM B.C. BC CC DAY DDD DD DY D FF1 FF2 FF3 FF4 FF5 FF6 FX HH24 HH12 HH IDDD
  ID IW IYYY IYY IY I J MI MM MONTH MON MS OF P.M. PM Q RM SSSSS SSSS SS TZH TZM TZ US WW W Y,YYY YYYY
  YYY YY Y`.split(/\s+/);

const SPELLINGS = ["Day", "Dy", "Month", "Mon", ...NAMES, ...NAMES.map((one) => one.toLowerCase())];

const ITEM = new RegExp(
  `(FM|fm|TM|tm)?(?:(${SPELLINGS.join("|").replaceAll(".", "\\.")})(TH|th|SP)?` +
    `|"((?:\\\\.|[^"])*)"?|\\\\(")|(.)|$)`,
  "gsu",
);

function parse(template: string): readonly TemplateItem[] {
  return [...template.matchAll(ITEM)].flatMap((match): readonly TemplateItem[] => {
    const [, prefix = "", written, suffix, quoted, quote, character = quote] = match;
    if (written !== undefined) {
      const [isFilled, isLocalized] = [/fm/i.test(prefix), /tm/i.test(prefix)];
      const ordinal = suffix === "TH" || suffix === "th" ? suffix : undefined;
      const name = written.toUpperCase();
      return [{ kind: "pattern", name, written, isFilled, isLocalized, ordinal }];
    }
    if (quoted !== undefined)
      return [...quoted.replace(/\\(.)/gsu, "$1")].map((text) => ({ kind: "literal", text }));
    if (character === undefined) return [];
    return [{ kind: isSeparator(character) ? "separator" : "literal", text: character }];
  });
}

export const isSeparator = (character: string): boolean => /^[\t-\r -/:-@[-`{-~]/.test(character);

const CACHED_CHARS_MAX = 1_000;
const CACHED_MAX = 64;
const cache = new Map<string, readonly TemplateItem[]>();

export function parseTemplate(template: string): readonly TemplateItem[] {
  const items = cache.get(template) ?? parse(template);
  if (cache.size >= CACHED_MAX) cache.clear();
  if (template.length <= CACHED_CHARS_MAX) cache.set(template, items);
  return items;
}

export const ROMAN_MONTHS: readonly string[] = "I II III IV V VI VII VIII IX X XI XII".split(" ");
