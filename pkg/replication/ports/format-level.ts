/**
 * A state machine's format level: the version number of its rules for applying commands, like
 * etcd's cluster version. New apply behavior takes effect only at a higher level. A log entry of
 * kind `level` raises the level at the same log index on every node.
 */
export interface FormatInfo {
  /** The level in effect at the applied position. */
  readonly level: number;
  /** The highest level that this version supports. */
  readonly newest: number;
  /**
   * The version of the application's own rules that is in force. If it is given, the leader raises
   * it to the lowest `newestVersion` of all members.
   */
  readonly version?: number;
  /** The highest version that the application's code supports. */
  readonly newestVersion?: number;
  /** The names of the commands in force, sorted. Absent if no entry has listed them. */
  readonly commands?: string[];
  /** The names of the commands that the application's code has, sorted. */
  readonly newestCommands?: string[];
  /** True until the first command is applied. */
  readonly isEmpty?: boolean;
}

/** The first format level at which a `level` entry can carry an application's version. */
export const VERSIONS_LEVEL = 8;

/** The first format level with stricter checks of an application's code. */
export const APPLY_CHECKS_LEVEL = 9;

/** The highest level that this version can apply. New clusters start at it. */
export const LEVEL_NEWEST: number = 15;

/**
 * The lowest level at which this version writes: the previous release's newest, which every
 * admitted peer supports. A leader raises older data to it.
 */
export const LEVEL_FLOOR = 14;

/** An application's own state machine may support less than `LEVEL_FLOOR`. */
export function floorOf({ newest }: FormatInfo): number {
  return Math.min(LEVEL_FLOOR, newest);
}

export function isBelowFloor(format: FormatInfo | undefined): boolean {
  return format !== undefined && format.level < floorOf(format);
}

/** Makes the leader settle the format level and the application's version at once. */
export const RAISE_VERSION_ACTION = "raise version";

/** The format level assumed for releases that predate format levels. */
export const FIRST_FORMAT: FormatInfo = { level: 1, newest: 1 };

/** Parses a peer's reported format. A peer that reports none predates format levels. */
export function toFormat(reported: unknown): FormatInfo {
  const { level, newest, version, newestVersion, newestCommands } = (reported ??
    {}) as Required<FormatInfo>;
  if (![level, newest].every(Number.isSafeInteger)) return FIRST_FORMAT;
  const hasVersions = [version, newestVersion].every(Number.isSafeInteger);
  return {
    level,
    newest,
    ...(hasVersions && { version, newestVersion }),
    ...(Array.isArray(newestCommands) && { newestCommands }),
  };
}

/** What a `level` entry changes in an application's own rules. */
export interface ApplicationRules {
  readonly version?: number;
  /** Every member checks the return value of the migrations to `version`. */
  readonly checked?: true;
  /** The names of the commands that are accepted from now on; null for any name. */
  readonly commands?: readonly string[] | null | undefined;
}

/**
 * Encodes the payload of a log entry that raises the format level.
 * @param command - the payload of the first command to apply at that level
 */
export function encodeLevel(
  level: number,
  command?: Uint8Array,
  rules?: ApplicationRules,
): Uint8Array {
  const fields = JSON.stringify({ level, ...rules });
  if (command === undefined) return new Uint8Array(Buffer.from(fields));
  const head = Buffer.from(`${fields.slice(0, -1)},"command":`);
  return new Uint8Array(Buffer.concat([head, command, Buffer.from("}")]));
}

export interface RaisedLevel extends ApplicationRules {
  readonly level: number;
  readonly command?: Uint8Array;
}

/**
 * Decodes the payload of a `level` entry, which raises the format level.
 * @returns undefined if the payload has no valid level
 */
export function decodeLevel(payload: Uint8Array): RaisedLevel | undefined {
  try {
    const { level, version, checked, commands, command } = JSON.parse(
      Buffer.from(payload).toString("utf8"),
    );
    if (!Number.isSafeInteger(level) || level < 1) return undefined;
    const raised = commands === null || Array.isArray(commands) ? { level, commands } : { level };
    if (Number.isSafeInteger(version))
      return { ...raised, version, ...(checked === true && { checked }) };
    if (command === undefined) return raised;
    return { ...raised, command: new Uint8Array(Buffer.from(JSON.stringify(command))) };
  } catch {
    return undefined;
  }
}
