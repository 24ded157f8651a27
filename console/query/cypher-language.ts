import {
  HighlightStyle,
  StreamLanguage,
  type StringStream,
  syntaxHighlighting,
} from "@codemirror/language";
import { tags } from "@lezer/highlight";
import { COMMAND_NAMES } from "../script/commands.ts";
import { KEYWORDS } from "./cypher-syntax.ts";

interface State {
  /** Matches up to the end of the string or comment that is open, which may span lines. */
  open: { readonly end: RegExp; readonly style: string } | undefined;
}

const OPENERS: readonly (readonly [string, NonNullable<State["open"]>])[] = [
  ['"', { end: /^(?:[^"\\]|\\.)*"/, style: "string" }],
  ["'", { end: /^(?:[^'\\]|\\.)*'/, style: "string" }],
  ["/*", { end: /^.*?\*\//, style: "comment" }],
];
const NAME = /^(?:[\p{L}_][\p{L}\d_]*|(?:`[^`]*`)+)/u;
const COMMAND = new RegExp(`^(?:${COMMAND_NAMES.join("|")})s?\\b`);

function token(stream: StringStream, state: State): string | null {
  state.open ??= OPENERS.find(([opener]) => stream.match(opener))?.[1];
  if (state.open !== undefined) {
    const { end, style } = state.open;
    if (stream.match(end)) state.open = undefined;
    else stream.skipToEnd();
    return style;
  }
  const previous = stream.string[stream.pos - 1];
  if (stream.match(/^\/\/.*/)) return "comment";
  if (stream.match(/^(?:\$\w+|0x[\da-f]+|\d+(?:\.\d+)?(?:e[+-]?\d+)?)/i)) return "number";
  if (stream.sol() && stream.match(COMMAND)) return "keyword";
  if (!stream.match(NAME)) {
    stream.next();
    return null;
  }
  if (previous === ":") return "typeName";
  const isKey = previous === "." || stream.peek() === ":";
  return !isKey && KEYWORDS.includes(stream.current().toUpperCase()) ? "keyword" : null;
}

/** Syntax highlighting for Cypher, in the page's colours. */
export const cypher = [
  StreamLanguage.define<State>({
    startState: () => ({ open: undefined }),
    token,
    languageData: { commentTokens: { line: "//" } },
  }),
  syntaxHighlighting(
    HighlightStyle.define([
      { tag: tags.keyword, color: "var(--accent-text)", fontWeight: "600" },
      { tag: tags.string, color: "var(--good)" },
      { tag: tags.number, color: "var(--warn)" },
      { tag: tags.typeName, color: "var(--label)" },
      { tag: tags.comment, color: "var(--muted)" },
    ]),
  ),
];
