import { isIP } from "node:net";
import { DURATION_PATTERN, parseDurationMs, parseNodeId } from "../base/index.ts";
import {
  formatHostPort,
  type HostPort,
  isHost,
  type PeerAddress,
  parseHostPort,
} from "./address.ts";
import { Secret } from "./secret.ts";

/** A value type: its parser, formatter and description. */
export interface Kind<T> {
  readonly name: string;
  /** Describes the valid values. Error messages print it after "must be". */
  readonly allowed: string;
  /** The JSON schema of the value in the YAML file. */
  readonly schema: Readonly<Record<string, unknown>>;
  /** @returns undefined if the string is not a valid value */
  parse(text: string): T | undefined;
  format(value: T): string;
  /** True if the empty string is a valid value, meaning an empty list. */
  readonly emptyAllowed?: boolean;
}

/** Milliseconds per unit, for settings that accept a number without a unit. */
const BARE_MS = { ms: 1, s: 1_000 } as const;
const BARE = /^\d+(?:\.\d+)?$/;

/** Formats milliseconds in the largest suitable unit, such as `2h`, `1.5s` or `250ms`. */
export function formatDuration(ms: number): string {
  if (ms >= 3_600_000 && ms % 3_600_000 === 0) return `${ms / 3_600_000}h`;
  if (ms >= 60_000 && ms % 60_000 === 0) return `${ms / 60_000}m`;
  if (ms >= 1_000 && ms % 100 === 0) return `${ms / 1_000}s`;
  return `${ms}ms`;
}

export interface DurationOptions {
  readonly minMs: number;
  readonly maxMs: number;
  readonly bare?: "ms" | "s";
}

/** Parses a duration to milliseconds. */
export function duration(options: DurationOptions): Kind<number> {
  const { minMs, maxMs, bare } = options;
  const unit = bare === "ms" ? " or milliseconds" : bare === "s" ? " or seconds" : "";
  return {
    name: "duration",
    allowed: `a duration (like 250ms, 1.5s, 2m, 1h30m)${unit} from ${formatDuration(minMs)} to ${formatDuration(maxMs)}`,
    schema: bare ? { type: ["string", "number"] } : { type: "string", pattern: DURATION_PATTERN },
    parse(text) {
      const ms = bare && BARE.test(text) ? Number(text) * BARE_MS[bare] : parseDurationMs(text);
      return ms !== undefined && ms >= minMs && ms <= maxMs ? ms : undefined;
    },
    format: formatDuration,
  };
}

export function count(min: number, max: number): Kind<number> {
  return {
    name: "number",
    allowed: `an integer from ${min} to ${max}`,
    schema: { type: "integer", minimum: min, maximum: max },
    parse(text) {
      if (!/^\d{1,16}$/.test(text)) return undefined;
      const value = Number(text);
      return value >= min && value <= max ? value : undefined;
    },
    format: String,
  };
}

export function ratio(min: number): Kind<number> {
  return {
    name: "ratio",
    allowed: `a decimal number from ${min} to 1`,
    schema: { type: "number", minimum: min, maximum: 1 },
    parse(text) {
      const value = /^\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN;
      return value >= min && value <= 1 ? value : undefined;
    },
    format: String,
  };
}

const TRUE = ["true", "1", "yes", "on"];
const FALSE = ["false", "0", "no", "off"];

export const bool: Kind<boolean> = {
  name: "boolean",
  allowed: "true, false, 1, 0, yes, no, on or off",
  schema: { anyOf: [{ type: "boolean" }, { enum: [...TRUE, ...FALSE, 0, 1] }] },
  parse(text) {
    const lower = text.toLowerCase();
    return TRUE.includes(lower) ? true : FALSE.includes(lower) ? false : undefined;
  },
  format: String,
};

export const boolOrOnce: Kind<boolean | "once"> = {
  name: "choice",
  allowed: `once, ${bool.allowed}`,
  schema: { anyOf: [{ type: "boolean" }, { enum: ["once", ...TRUE, ...FALSE, 0, 1] }] },
  parse: (text) => (text.toLowerCase() === "once" ? "once" : bool.parse(text)),
  format: String,
};

/** An enum: matched case-insensitively and returned in its canonical spelling. */
export function choice<const T extends string>(...values: readonly T[]): Kind<T> {
  return {
    name: "choice",
    allowed: `one of ${values.join(", ")}`,
    schema: { enum: values },
    parse: (text) => values.find((value) => value.toLowerCase() === text.toLowerCase()),
    format: String,
  };
}

export const text: Kind<string> = {
  name: "text",
  allowed: "a string of 1 to 4096 characters without control characters",
  schema: { type: "string", minLength: 1, maxLength: 4096 },
  parse: (given) => (/^\P{Cc}{1,4096}$/u.test(given) ? given : undefined),
  format: String,
};

/**
 * Matches paths that start with shell syntax: a quote, `~` or a variable. Env files and YAML do not
 * expand these, so the data would land in a directory literally named `~` or `"`, outside the
 * intended volume.
 */
const SHELL_SYNTAX = /^(["'~]|\$[A-Za-z_{(]|%[A-Za-z_]+%)/;

export const path: Kind<string> = {
  name: "path",
  allowed:
    "a path that does not start with a quote, ~ or $NAME (use ./~ for a directory of that name)",
  schema: { type: "string", minLength: 1, maxLength: 4096 },
  parse: (given) => (SHELL_SYNTAX.test(given) ? undefined : text.parse(given)),
  format: String,
};

export const name: Kind<string> = {
  name: "name",
  allowed: "1 to 128 letters, digits, dots, dashes or underscores",
  schema: { type: "string", pattern: "^[A-Za-z0-9._-]{1,128}$" },
  parse: (given) => parseNodeId(given),
  format: String,
};

const hostPort = (portMin: 0 | 1): Kind<HostPort> => ({
  name: "address",
  allowed: `host:port (IPv6 in brackets, port ${portMin} to 65535)`,
  schema: { type: "string" },
  parse: (given) => parseHostPort(given, portMin),
  format: formatHostPort,
});

/** Port 0 selects a free port. */
export const listenAddress = hostPort(0);
export const remoteAddress = hostPort(1);

/** A string that is kept as it was given. */
function validated(
  name: string,
  allowed: string,
  isValid: (given: string) => boolean,
): Kind<string> {
  const parse = (given: string) => (isValid(given) ? given : undefined);
  return { name, allowed, schema: { type: "string" }, parse, format: String };
}

export const origin = validated(
  "origin",
  "an origin (like https://app.example), or *",
  (given) => given === "*" || (URL.canParse(given) && new URL(given).origin === given),
);

export const hostName = validated(
  "host",
  "a host name without a port (like db.example), or *",
  (given) => given === "*" || isHost(given),
);

/** An IP address or a CIDR block. */
export const network = validated(
  "network",
  "an IP address or a CIDR block (like 10.0.0.1, 10.0.0.0/8 or fd00::/8)",
  (given) => {
    const [address = "", bits = "0", ...rest] = given.split("/");
    const bitsMax = isIP(address) === 6 ? 128 : 32;
    const isValid = isIP(address) !== 0 && /^\d{1,3}$/.test(bits) && Number(bits) <= bitsMax;
    return isValid && rest.length === 0;
  },
);

const LIST_ITEMS_MAX = 64;

/** Items separated by commas, or a YAML list. */
export function list<T>(item: Kind<T>): Kind<readonly T[]> {
  return {
    name: `list of ${item.name}`,
    allowed: `a comma-separated list of up to ${LIST_ITEMS_MAX} items, each ${item.allowed}`,
    schema: { anyOf: [{ type: "string" }, { type: "array", items: item.schema }] },
    emptyAllowed: true,
    parse(given) {
      if (given.trim() === "") return [];
      const items = given.split(",").map((part) => item.parse(part.trim()));
      if (items.length > LIST_ITEMS_MAX || items.includes(undefined)) return undefined;
      return items as T[];
    },
    format: (value) => value.map((each) => item.format(each)).join(","),
  };
}

export const peer: Kind<PeerAddress> = {
  name: "peer",
  allowed: "id:host:port (IPv6 in brackets)",
  schema: { type: "string" },
  parse(given) {
    const colon = given.indexOf(":");
    const id = parseNodeId(given.slice(0, Math.max(colon, 0)));
    const address = parseHostPort(given.slice(colon + 1), 1);
    return id && address ? { id, ...address } : undefined;
  },
  format: (value) => `${value.id}:${formatHostPort(value)}`,
};

export const secret: Kind<Secret> = {
  name: "secret",
  allowed: "a string of at least 16 bytes and at most 4096 characters",
  schema: { type: "string", minLength: 1, maxLength: 4096 },
  parse: (given) => (given.length <= 4096 ? new Secret(given) : undefined),
  format: String,
};

/** A secret whose length another system chooses. */
export const credential: Kind<Secret> = { ...secret, allowed: "a string of 1 to 4096 characters" };

export const encryptionKey: Kind<Secret> = {
  name: "key",
  allowed: "a random string of 32 to 4096 characters (openssl rand -base64 32)",
  schema: { type: "string", minLength: 32, maxLength: 4096 },
  parse: (given) => (given.trim().length >= 32 ? secret.parse(given.trim()) : undefined),
  format: String,
};

/** A URL with one of these protocols, and without credentials, a query or a fragment. */
function url(name: string, allowed: string, pattern: RegExp): Kind<string> {
  const isValid = (given: string) =>
    pattern.test(given) && !/[?#]|^[^/]*\/\/[^/]*@/.test(given) && URL.canParse(given);
  return validated(name, allowed, (given) => isValid(given) && text.parse(given) !== undefined);
}

export const backupUrl = url(
  "location",
  "file:///ABSOLUTE/PATH or s3://BUCKET/PREFIX",
  /^(file:\/\/\/.|s3:\/\/[\w.-]+(\/|$))/,
);

export const endpointUrl = url(
  "url",
  "an http:// or https:// URL without credentials",
  /^https?:\/\/[^/]/,
);

export type Auth =
  | { readonly kind: "none" }
  | { readonly kind: "password"; readonly user: string; readonly password: Secret };

export const auth: Kind<Auth> = {
  name: "credentials",
  allowed: "none, or user:password without quotes around it",
  schema: { type: "string" },
  parse(given) {
    if (given.toLowerCase() === "none") return { kind: "none" };
    // Reject a quoted value: some env file parsers keep the quotes, which would become part of the
    // user name and password.
    if (/^(["']).*\1$/.test(given)) return undefined;
    const colon = given.indexOf(":");
    if (colon < 1 || colon === given.length - 1) return undefined;
    const password = new Secret(given.slice(colon + 1));
    return { kind: "password", user: given.slice(0, colon), password };
  },
  format: (value) => (value.kind === "none" ? "none" : "(set)"),
};

/**
 * What synchronous replication does when no standby is available: refuse writes, or switch to
 * asynchronous replication after a delay.
 */
export type SyncFallback =
  { readonly kind: "refuse" } | { readonly kind: "async"; readonly afterMs: number };

const FALLBACK_AFTER_MS_MAX = 86_400_000;

export const syncFallback: Kind<SyncFallback> = {
  name: "fallback",
  allowed: "refuse, or async:DURATION (like async:30s, up to 24h)",
  schema: { type: "string", pattern: "^(refuse|async:.+)$" },
  parse(given) {
    if (given === "refuse") return { kind: "refuse" };
    const afterMs = given.startsWith("async:") ? parseDurationMs(given.slice(6)) : undefined;
    if (afterMs === undefined || afterMs > FALLBACK_AFTER_MS_MAX) return undefined;
    return { kind: "async", afterMs };
  },
  format: (value) =>
    value.kind === "refuse" ? "refuse" : `async:${formatDuration(value.afterMs)}`,
};
