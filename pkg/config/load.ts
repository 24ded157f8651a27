import envVar from "env-var";
import { isMisspelling, nearestName } from "../base/nearest.ts";
import { sh } from "../base/shell.ts";
import { canonicalValue, VARIABLE_ALIASES } from "./aliases.ts";
import { buildConfig, type Config } from "./config.ts";
import { OTHER_VARIABLES, readEnvironment } from "./environment.ts";
import { whyModeNeeded, whyNoEffect, whyUrlNeeded } from "./no-effect.ts";
import { isNornicdbVariable } from "./nornicdb-variables.ts";
import { DERIVED_SETTINGS, findOwnEntry, type LocateHosts, type NoEntry } from "./own-entry.ts";
import { hasPlaceholder } from "./placeholders.ts";
import { ConfigError, MachineNotListedError, type Problem, problemOf } from "./problem.ts";
import { readYaml } from "./read-yaml.ts";
import { advertisedAddress, checkRules } from "./rules.ts";
import {
  environmentName,
  SETTING_NAMES,
  type SettingName,
  settingOf,
  type Values,
} from "./settings.ts";
import { tunedDefaults } from "./tuned-defaults.ts";

export type OptionValue = string | number | boolean | readonly string[];

export interface LoadOptions {
  readonly env?: Readonly<Record<string, string | undefined>>;
  /**
   * Command-line flag values, keyed by name without the leading dashes: `mode`, `node-id`,
   * `data-dir`.
   */
  readonly flags?: Readonly<Record<string, string | undefined>>;
  /** The YAML file's contents, and its path for error messages. */
  readonly file?: {
    readonly text: string;
    readonly path: string;
    /** If set, a node reports later changes of the file at this path. */
    readonly absolutePath?: string;
  };
  /** Values set in code, keyed by setting name: `{ "cluster.mode": "raft" }`. */
  readonly overrides?: { readonly [Name in SettingName]?: OptionValue };
  /**
   * The machine's external IP addresses. If the node binds to a wildcard address and there is
   * exactly one external address, that address is advertised to peers.
   */
  readonly interfaces?: readonly string[];
}

export interface Purpose {
  /** A command starts no node, and may use the backup's key and credentials with a URL of its own. */
  readonly isCommand?: boolean | undefined;
}

export interface Origin {
  readonly source: "option" | "flag" | "environment" | "file" | "default";
  /** Where the value was set: the variable name, the flag, or the line and key in the file. */
  readonly detail: string;
}

export interface LoadedConfig {
  readonly config: Config;
  readonly values: Values;
  readonly origins: ReadonlyMap<SettingName, Origin>;
  readonly warnings: readonly Problem[];
}

interface RawValue {
  readonly text: string;
  readonly origin: Origin;
}

interface Sources {
  readonly given: Map<SettingName, RawValue>;
  readonly problems: Problem[];
  readonly warnings: Problem[];
}

const LOADED_FROM = new WeakMap<Config, LoadOptions & { readonly locate: LocateHosts }>();
const NOWHERE: LocateHosts = (hosts) => hosts.map(() => ({ addresses: [], isLocal: false }));

/**
 * Loads a configuration again from the same sources, with further overrides.
 * @returns undefined unless `loadConfig` returned this very object
 */
export function reloadConfig(
  config: Config,
  overrides: LoadOptions["overrides"],
): LoadedConfig | undefined {
  const options = LOADED_FROM.get(config);
  if (options === undefined) return undefined;
  const merged = { ...options.overrides, ...overrides };
  return loadConfig({ ...options, overrides: merged }, options.locate);
}

/**
 * Merges all sources. Precedence, highest first: option, flag, environment, file, default.
 * @param locate - finds this machine for `cluster.node_from_peers`
 * @throws ConfigError listing every problem
 */
export function loadConfig(
  options: LoadOptions & Purpose = {},
  locate: LocateHosts = NOWHERE,
): LoadedConfig {
  const sources: Sources = { given: new Map(), problems: [], warnings: [] };
  collectFile(options, sources);
  collectEnvironment(options, sources);
  collectFlags(options, sources);
  collectOverrides(options, sources);
  resolveValueAliases(sources);
  const { values, origins, invalid, noEntry } = withOwnEntry(parseAll(sources), locate);
  const about = (setting: SettingName, sentence: string): Problem => {
    const raw = sources.given.get(setting);
    return problemOf(raw?.origin.detail ?? environmentName(setting), sentence, {
      given: redact(setting, raw?.text ?? null),
      allowed: settingOf(setting).kind.allowed,
    });
  };
  if (noEntry) sources.problems.push(about("cluster.node_from_peers", noEntry.sentence));
  for (const violation of checkRules(values)) {
    if (invalid.has(violation.setting)) continue;
    const problem = about(violation.setting, violation.sentence);
    (violation.warning ? sources.warnings : sources.problems).push(problem);
  }
  for (const setting of sources.given.keys()) {
    const sentence = invalid.has(setting) ? undefined : whyNoEffect(setting, values);
    if (sentence === undefined) continue;
    const refusal =
      (sources.given.has("cluster.mode") ? undefined : whyModeNeeded(setting, values)) ??
      (options.isCommand || invalid.has("backup.url") ? undefined : whyUrlNeeded(setting, values));
    (refusal ? sources.problems : sources.warnings).push(about(setting, refusal ?? sentence));
  }
  const advertise = advertisedAddress(values, options.interfaces ?? []);
  if (!advertise && !noEntry && values["cluster.mode"] !== "standalone") {
    const sentence =
      "is a wildcard, which peers cannot connect to; set it to this node's host:port";
    const setting = environmentName("cluster.advertise_addr");
    sources.problems.push({ ...about("cluster.advertise_addr", sentence), setting });
  }
  if (noEntry?.isUnlisted && sources.problems.length === 1)
    throw new MachineNotListedError(sources.problems);
  if (sources.problems.length > 0) {
    const hints = setupHints(values["cluster.mode"], sources, options);
    const first = hints.map((hint) => about("cluster.mode", hint));
    throw new ConfigError([...first, ...sources.problems]);
  }
  const logDir =
    origins.get("cluster.data_dir")!.source === "default"
      ? `${values.data_dir.replace(/\/+$/, "")}/replication`
      : values["cluster.data_dir"];
  const config = buildConfig(values, {
    advertise: advertise ?? values["cluster.bind_addr"],
    logDir,
    configFile: options.file?.absolutePath,
  });
  // Copies, because an application may change its environment between two nodes.
  const { env, flags, overrides } = options;
  LOADED_FROM.set(config, {
    ...options,
    env: { ...env },
    flags: { ...flags },
    overrides: { ...overrides },
    locate,
  });
  return { config, values, origins, warnings: sources.warnings };
}

const PEER_SETTINGS: Readonly<Record<string, SettingName>> = {
  raft: "cluster.raft.peers",
  ha_standby: "cluster.ha.peer_addr",
  multi_region: "cluster.remote_regions",
};

/**
 * Explains how to start a cluster if a replicated mode is the only cluster setting. The other
 * problems then concern defaults that the user has never seen.
 */
function setupHints(mode: string, { given }: Sources, { env }: LoadOptions): readonly string[] {
  const peers = PEER_SETTINGS[mode];
  const clusterSettings = [...given.keys()].filter((name) => name.startsWith("cluster."));
  if (peers === undefined || clusterSettings.length > 1) return [];
  // npm sets this variable for the scripts of a checkout, such as `npm start`.
  const isCheckout = env?.npm_package_name === "nornic-replication";
  const launcher = isCheckout
    ? sh`npm run cluster -- --mode ${mode}`
    : `${sh`npx nornic-replication cluster --mode ${mode}`} [SCRIPT]`;
  return [
    `to try ${mode} on one machine, run: ${launcher}`,
    `to deploy it, set ${environmentName(peers)} and the settings below; see docs/operations/deploy.md`,
  ];
}

function redact(setting: SettingName, given: string | null): string | null {
  return given !== null && settingOf(setting).secret ? "(redacted)" : given;
}

/** Names that no longer exist. Ignoring one would silently change what is replicated. */
const RENAMED = new Map([
  ["sqlite_local_files", "local_files"],
  ["NORNICDB_SQLITE_LOCAL_FILES", "NORNICDB_LOCAL_FILES"],
]);

function unknown(setting: string, known: readonly string[], what: string): Problem {
  const nearest = RENAMED.get(setting) ?? nearestName(setting, known);
  const sentence = `is not a known ${what}; did you mean ${nearest}?`;
  return { setting, given: null, allowed: null, nearest, sentence };
}

export function isSection(path: string): boolean {
  return SETTING_NAMES.some((name) => name.startsWith(`${path}.`));
}

export function isSettingName(text: string): text is SettingName {
  return (SETTING_NAMES as readonly string[]).includes(text);
}

function collectFile(options: LoadOptions, { given, problems }: Sources): void {
  if (!options.file) return;
  const { text, path: file } = options.file;
  if (text.trim() === "") {
    const sentence =
      "is empty and sets nothing; check that it was copied completely, or write a comment into it";
    problems.push(problemOf(file, sentence));
  }
  const { values, faults } = readYaml(text, isSection);
  for (const { path, sentence } of faults) {
    problems.push(problemOf(`${file}: ${path}`, sentence));
  }
  for (const value of values) {
    if (value.path === "$schema") continue;
    const detail = `${file}:${value.line} ${value.path}`;
    if (isSettingName(value.path)) {
      given.set(value.path, { text: value.text, origin: { source: "file", detail } });
    } else {
      const problem = unknown(value.path, SETTING_NAMES, "setting");
      problems.push({ ...problem, setting: detail });
    }
  }
}

function collectEnvironment(options: LoadOptions, sources: Sources): void {
  const { given, problems, warnings } = sources;
  const names = new Map(SETTING_NAMES.map((setting) => [environmentName(setting), setting]));
  const known = [...names.keys(), ...OTHER_VARIABLES];
  const others: string[] = [];
  const { variables, problems: padded } = readEnvironment(options.env ?? {});
  problems.push(...padded);
  for (const [variable, text] of variables) {
    const setting = names.get(variable);
    if (setting) {
      given.set(setting, { text, origin: { source: "environment", detail: variable } });
    } else if (Object.hasOwn(VARIABLE_ALIASES, variable)) {
      others.push(variable);
    } else if (isNornicdbVariable(variable)) {
      warnings.push(problemOf(variable, "is a setting of NornicDB, and has no effect here"));
    } else if (!OTHER_VARIABLES.includes(variable)) {
      const { sentence, ...problem } = unknown(variable, known, "variable");
      problems.push({ ...problem, sentence: `${sentence} Correct it, or unset it` });
    }
  }
  for (const variable of others) collectAlias(variable, variables.get(variable) ?? "", sources);
}

/** An alias and its canonical variable may both be set if their values are equal. */
function collectAlias(variable: string, text: string, sources: Sources): void {
  const setting = VARIABLE_ALIASES[variable]!;
  const own = sources.given.get(setting);
  if (own?.origin.source === "environment" && own.text !== text) {
    sources.problems.push(
      problemOf(variable, `differs from ${own.origin.detail}; set only one of them`),
    );
    return;
  }
  sources.given.set(setting, { text, origin: { source: "environment", detail: variable } });
  sources.warnings.push(problemOf(variable, `is an alias of ${environmentName(setting)}`));
}

function resolveValueAliases({ given, warnings }: Sources): void {
  for (const [setting, { text, origin }] of given) {
    const own = canonicalValue(setting, text.trim());
    if (own === undefined) continue;
    given.set(setting, { text: own, origin });
    const sentence = `${text.trim()} is an alias of ${own}`;
    warnings.push({ setting: origin.detail, given: text, allowed: null, nearest: null, sentence });
  }
}

function collectFlags(options: LoadOptions, { given, problems }: Sources): void {
  const names = new Map<string, SettingName>();
  for (const setting of SETTING_NAMES) {
    const { flag } = settingOf(setting);
    if (flag) names.set(flag, setting);
  }
  for (const [flag, text] of Object.entries(options.flags ?? {})) {
    if (text === undefined) continue;
    const detail = `--${flag}`;
    const setting = names.get(flag);
    if (setting) given.set(setting, { text, origin: { source: "flag", detail } });
    else problems.push({ ...unknown(flag, [...names.keys()], "flag"), setting: detail });
  }
}

function collectOverrides(options: LoadOptions, { given, problems }: Sources): void {
  for (const [key, value] of Object.entries(options.overrides ?? {})) {
    if (value === undefined) continue;
    const origin = { source: "option", detail: key } as const;
    const text = Array.isArray(value) ? value.join(",") : String(value);
    if (isSettingName(key)) given.set(key, { text, origin });
    else problems.push(unknown(key, SETTING_NAMES, "setting"));
  }
}

interface Parsed {
  readonly values: Values;
  readonly origins: Map<SettingName, Origin>;
  readonly invalid: ReadonlySet<SettingName>;
}

/**
 * Parses every setting. An invalid value is reported and replaced by its default, so that the
 * constraints between settings can still be checked.
 */
function parseAll({ given, problems }: Sources): Parsed {
  const texts: Record<string, string> = {};
  for (const [setting, { text }] of given) texts[setting] = text;
  const reader = envVar.from(texts, { asSetting: parseText });
  const values: Record<string, unknown> = {};
  const origins = new Map<SettingName, Origin>();
  const invalid = new Set<SettingName>();
  for (const name of SETTING_NAMES) {
    const setting = settingOf(name);
    const source = given.get(name);
    origins.set(name, source?.origin ?? { source: "default", detail: "default" });
    values[name] = setting.default === null ? null : parseText(setting.default, name);
    if (!source) continue;
    const unexpanded = unexpandedVariable(name, source);
    if (unexpanded !== undefined) {
      invalid.add(name);
      problems.push(unexpanded);
    }
    try {
      values[name] = reader.get(name).asSetting(name);
    } catch {
      invalid.add(name);
      if (unexpanded === undefined) problems.push(badValue(name, source));
    }
  }
  const parsed = values as unknown as Values;
  const tuned = tunedDefaults(parsed, (name) => given.has(name));
  return { values: { ...parsed, ...tuned }, origins, invalid };
}

/** Applies `cluster.node_from_peers`. A derived value has the origin of the peer list. */
function withOwnEntry(
  parsed: Parsed,
  locate: LocateHosts,
): Parsed & { readonly noEntry?: NoEntry } {
  const isGiven = (name: SettingName) => parsed.origins.get(name)?.source !== "default";
  const entry = findOwnEntry(parsed.values, isGiven, locate);
  if (entry === undefined) return parsed;
  if ("sentence" in entry) {
    const invalid = new Set([...parsed.invalid, ...DERIVED_SETTINGS]);
    return { ...parsed, invalid, noEntry: entry };
  }
  const derived = Object.entries(entry.values).filter(([name]) => !isGiven(name as SettingName));
  const origins = new Map(parsed.origins);
  for (const [name] of derived) origins.set(name as SettingName, origins.get(entry.list)!);
  const values = { ...parsed.values, ...Object.fromEntries(derived) };
  return { ...parsed, values, origins };
}

function parseText(text: string, name: SettingName): unknown {
  const { kind } = settingOf(name);
  if (text.trim() === "" && !kind.emptyAllowed) throw new RangeError("is empty");
  const value = kind.parse(text.trim());
  if (value === undefined) throw new RangeError(`must be ${kind.allowed}`);
  return value;
}

/** Rule CF-33. A shell or a program has already expanded what it meant to in a flag or an option. */
function unexpandedVariable(name: SettingName, { text, origin }: RawValue): Problem | undefined {
  const { kind, secret = false } = settingOf(name);
  const isLiteral = !secret && (origin.source === "flag" || origin.source === "option");
  if (isLiteral || !hasPlaceholder(text.trim(), secret)) return undefined;
  const fileSetting = name === "auth" ? "auth_tokens_file" : `${name}_file`;
  const orFile = isSettingName(fileSetting) ? `, or use ${fileSetting}` : "";
  const sentence =
    origin.source === "file"
      ? `refers to a variable, but the file expands no variables; set ${environmentName(name)} in the environment${orFile}`
      : `refers to a variable that was not expanded; set the value itself${orFile}`;
  return problemOf(origin.detail, sentence, { given: redact(name, text), allowed: kind.allowed });
}

function badValue(name: SettingName, source: RawValue): Problem {
  const { kind } = settingOf(name);
  const { allowed } = kind;
  const given = redact(name, source.text);
  const shown = given === null || given.length <= 80 ? given : `${given.slice(0, 80)}…`;
  const words = /^one of (.+)$/.exec(allowed)?.[1]?.split(", ");
  const nearest = words && source.text !== "" ? nearestName(source.text, words) : null;
  const meant = nearest && isMisspelling(source.text, nearest) ? `; did you mean ${nearest}?` : "";
  const sentence =
    source.text.trim() === ""
      ? `is empty; unset it or set it to ${allowed}`
      : `must be ${allowed}, not ${JSON.stringify(shown)}${meant}`;
  return { setting: source.origin.detail, given: shown, allowed, nearest, sentence };
}
