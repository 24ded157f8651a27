import {
  type Encoding,
  encodingNamed,
  PARAMETERS,
  parseSearchPath,
  type TextStyle,
  textStyleOf,
  UTF8,
} from "../../sql/index.ts";
import { StatementCache } from "./statements.ts";

/** `SqlEnvironment.settings`, parsed. */
export interface SessionSettings {
  readonly text: string;
  readonly map: ReadonlyMap<string, string>;
  readonly encoding: Encoding;
  readonly searchPath: readonly string[];
  readonly style: TextStyle;
}

type Entry = readonly [name: string, value: string, resetValue?: string];

const DEFAULTS = [...PARAMETERS].map(([key, parameter]) => [key, parameter.default] as const);

function settingsOf(text: string, map: ReadonlyMap<string, string>): SessionSettings {
  const encoding = encodingNamed(map.get("client_encoding") ?? "") ?? UTF8;
  const searchPath = parseSearchPath(map.get("search_path") ?? "") ?? [];
  return { text, map, encoding, searchPath, style: textStyleOf(map) };
}

/** A worker alternates between sessions, and those of one application share a few texts. */
const parsed = new StatementCache<SessionSettings>();

export function parseSettings(text: string): SessionSettings {
  const known = parsed.get(text);
  if (known !== undefined) return known;
  const settings = settingsOf(text, new Map([...DEFAULTS, ...JSON.parse(text)]));
  parsed.set(text, settings);
  return settings;
}

/** The settings for the rest of a statement that has called `set_config`. */
export const withSetting = (
  { text, map }: SessionSettings,
  key: string,
  value: string,
): SessionSettings => settingsOf(text, new Map(map).set(key, value));

export function resetValueOf({ text }: SessionSettings, key: string): string {
  const entry = (JSON.parse(text) as readonly Entry[]).find(([name]) => name === key);
  return entry?.[2] ?? PARAMETERS.get(key)?.default ?? "";
}
