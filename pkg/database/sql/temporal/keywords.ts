import { DAY_NAMES, MONTH_NAMES } from "./names.ts";

/** What the number after a label is, as in `J2451187` or `y1999m01d08`. */
export type Label = "year" | "month" | "day" | "hour" | "minute" | "second" | "julian" | "time";

/** A word in a date or time, other than a time zone. */
export type Keyword =
  | { readonly kind: "month"; readonly month: number }
  | { readonly kind: "label"; readonly label: Label }
  | { readonly kind: "relative-day"; readonly days: number }
  | { readonly kind: "special"; readonly value: "epoch" | "infinity" | "-infinity" }
  | { readonly kind: "meridiem"; readonly isPm: boolean }
  | { readonly kind: "era"; readonly isBc: boolean }
  | { readonly kind: "weekday" | "noise" | "now" | "midnight-utc" | "dst" };

const spelled = (words: string, keyword: Keyword) =>
  words.split(" ").map((word) => [word.toLowerCase(), keyword] as const);

export const KEYWORDS: ReadonlyMap<string, Keyword> = new Map([
  ...MONTH_NAMES.flatMap((name, at) =>
    spelled(`${name} ${name.slice(0, 3)}`, { kind: "month", month: at + 1 }),
  ),
  ...spelled("sept", { kind: "month", month: 9 }),
  ...DAY_NAMES.flatMap((name) => spelled(`${name} ${name.slice(0, 3)}`, { kind: "weekday" })),
  ...spelled("tues weds thur thurs", { kind: "weekday" }),
  ...spelled("y", { kind: "label", label: "year" }),
  ...spelled("m", { kind: "label", label: "month" }),
  ...spelled("d", { kind: "label", label: "day" }),
  ...spelled("h", { kind: "label", label: "hour" }),
  ...spelled("mm", { kind: "label", label: "minute" }),
  ...spelled("s", { kind: "label", label: "second" }),
  ...spelled("j jd julian", { kind: "label", label: "julian" }),
  ...spelled("t", { kind: "label", label: "time" }),
  ...spelled("yesterday", { kind: "relative-day", days: -1 }),
  ...spelled("today", { kind: "relative-day", days: 0 }),
  ...spelled("tomorrow", { kind: "relative-day", days: 1 }),
  ...spelled("epoch", { kind: "special", value: "epoch" }),
  ...spelled("infinity", { kind: "special", value: "infinity" }),
  ...spelled("-infinity", { kind: "special", value: "-infinity" }),
  ...spelled("am", { kind: "meridiem", isPm: false }),
  ...spelled("pm", { kind: "meridiem", isPm: true }),
  ...spelled("ad", { kind: "era", isBc: false }),
  ...spelled("bc", { kind: "era", isBc: true }),
  ...spelled("at on", { kind: "noise" }),
  ...spelled("now", { kind: "now" }),
  ...spelled("allballs", { kind: "midnight-utc" }),
  ...spelled("dst", { kind: "dst" }),
]);

export const isKeyword = (word: string): boolean => KEYWORDS.has(word);

/** Whether a date or time means another value later, so that a plan must not keep its value. */
export const isRelative = (text: string): boolean => /now|today|tomorrow|yesterday/i.test(text);
