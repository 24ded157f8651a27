import { stringify } from "yaml";
import { MODES } from "../replication/replicator.ts";
import { formatHostPort } from "./address.ts";
import type { LoadedConfig } from "./load.ts";
import { environmentName, SETTING_NAMES, type SettingName, settingOf } from "./settings.ts";

/**
 * Renders the effective settings as YAML with secrets redacted; `origins` adds each value's source.
 */
export function renderConfig(loaded: LoadedConfig, options: { readonly origins: boolean }): string {
  const lines: string[] = [];
  let open: readonly string[] = [];
  for (const name of SETTING_NAMES) {
    const path = name.split(".");
    const sections = path.slice(0, -1);
    sections.forEach((section, depth) => {
      const known =
        open[depth] === section && sections.slice(0, depth).every((s, i) => open[i] === s);
      if (!known) lines.push(`${"  ".repeat(depth)}${section}:`);
    });
    open = sections;
    const origin = loaded.origins.get(name)!;
    const comment = options.origins ? ` # ${origin.source}${detailOf(origin)}` : "";
    const shown = shownValue(loaded, name);
    const line = shown === null ? `# ${path.at(-1)}:` : `${path.at(-1)}: ${scalar(shown)}`;
    lines.push(`${"  ".repeat(sections.length)}${line}${comment}`);
  }
  return `${lines.join("\n")}\n`;
}

function detailOf(origin: { readonly source: string; readonly detail: string }): string {
  return origin.source === "default" ? "" : `: ${origin.detail}`;
}

function scalar(value: string): string {
  return stringify(value, { lineWidth: 0, schema: "core" }).trimEnd().replaceAll("\n", " ");
}

/** Formats a setting's effective value; `(set)` for a secret, null if unset. */
export function shownValue(loaded: LoadedConfig, name: SettingName): string | null {
  if (name === "cluster.data_dir") return loaded.config.cluster.dataDir;
  if (name === "cluster.advertise_addr") return formatHostPort(loaded.config.cluster.advertise);
  if (name === "cluster.read_consistency") return loaded.config.cluster.readConsistency;
  const value: unknown = loaded.values[name] ?? null;
  return value === null ? null : settingOf(name).kind.format(value);
}

/** The topics of the reference page. A setting belongs to the last one that matches its name. */
const TOPICS: readonly (readonly [string, RegExp])[] = [
  ["Node", /./],
  ["Replication", /^cluster\./],
  ["Raft, snapshots and write timeout", /^cluster\.raft\./],
  ["Pair", /^cluster\.ha\.|^witness$/],
  ["Regions", /^cluster\..*(region|conflict|tombstone)/],
  ["Backup", /^backup\./],
  ["Security", /^(auth|tls\.|cluster\.(tls\.|insecure|.*secret))/],
  ["Listeners", /^(admin|hrana|http|bolt|sql)\./],
  ["Queries and the graph", /^(query\.|import_dir|read_cache|change_history)/],
];

/** The tables of all settings by topic, in Markdown. */
export function renderReference(): string {
  const topicOf = (name: string): string | undefined =>
    TOPICS.findLast(([, pattern]) => pattern.test(name))?.[0];
  return TOPICS.map(([topic]) => {
    const names = SETTING_NAMES.filter((name) => topicOf(name) === topic);
    return `### ${topic}\n\n${renderTable(names)}`;
  }).join("\n\n");
}

function renderTable(names: readonly SettingName[]): string {
  const rows = names.map((name) => {
    const setting = settingOf(name);
    const shown = setting.defaultNote ?? (setting.default === "" ? "(none)" : setting.default);
    const flag = setting.flag ? `<br>\`--${setting.flag}\`` : "";
    const modes = setting.modes ? ` *(${modesOf(setting.modes)})*` : "";
    const cell = [
      `\`${environmentName(name)}\`${flag}`,
      `\`${name}\``,
      shown === null ? "(none)" : `\`${shown}\``,
      withoutSyntax(setting.kind.allowed).replaceAll("|", "\\|"),
      `${setting.doc}${modes}${setting.secret ? " Secret." : ""}${setting.live ? " *Live.*" : ""}`,
    ];
    return `| ${cell.join(" | ")} |`;
  });
  const head = ["| variable | YAML | default | allowed | description |", "|---|---|---|---|---|"];
  return [...head, ...rows].join("\n");
}

function modesOf(modes: readonly string[]): string {
  const isReplicated = MODES.every((mode) => modes.includes(mode) === (mode !== "standalone"));
  return isReplicated ? "replicated" : modes.join(", ");
}

/** Omits what the page states once, under "Value syntax". */
function withoutSyntax(allowed: string): string {
  return allowed
    .replace(/^a duration \(.*?\) (or \w+ )?from |^an integer from |^one of /, "")
    .replace(/^true, false, 1, .*/, "boolean")
    .replace(/ \(IPv6 in brackets\)|IPv6 in brackets, |comma-separated /g, "")
    .replace("a list of up to 64 items, each", "list:")
    .replace(/(a )?path that does not start .*/, "path")
    .replace(/ \(port [01] to 65535\)/, "")
    .replace("1 to 128 letters, digits, dots, dashes or underscores", "name")
    .replace("a string of 1 to 4096 characters without control characters", "string")
    .replace("a string of 1 to 4096 characters", "text");
}

type Schema = { [key: string]: unknown; properties?: Record<string, Schema> };

/** JSON schema (2020-12) of the YAML file. */
export function renderSchema(): Schema {
  const root: Schema = {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    title: "Configuration of a nornic-replication node",
    type: "object",
    additionalProperties: false,
    properties: { $schema: { type: "string" } },
  };
  for (const name of SETTING_NAMES) {
    const setting = settingOf(name);
    const path = name.split(".");
    let at = root;
    for (const section of path.slice(0, -1)) {
      at.properties ??= {};
      at.properties[section] ??= { type: "object", additionalProperties: false, properties: {} };
      at = at.properties[section];
    }
    at.properties![path.at(-1)!] = {
      description: setting.doc,
      ...setting.kind.schema,
      ...(setting.default ? { default: setting.default } : {}),
    };
  }
  return root;
}
