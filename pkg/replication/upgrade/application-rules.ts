import {
  APPLY_CHECKS_LEVEL,
  type ApplicationRules,
  type FormatInfo,
} from "../ports/format-level.ts";

/** What a member supports. `newest` is null if the member did not respond. */
interface Supported extends Pick<FormatInfo, "newestVersion" | "newestCommands"> {
  readonly newest: number | null;
}

/** Whether the application's code has a version that is not in force yet. */
export function awaitsVersion(format: FormatInfo | undefined): boolean {
  return (format?.version ?? 0) < (format?.newestVersion ?? 0);
}

/** Whether the application's code has another version, or other commands, than those in force. */
export function awaitsRules(format: FormatInfo | undefined): boolean {
  if (format === undefined || format.level < APPLY_CHECKS_LEVEL) return awaitsVersion(format);
  return awaitsVersion(format) || !isSameList(format.commands, format.newestCommands);
}

/**
 * SM-7, SM-14: the version and the commands that all members support.
 * @param format - what is in force, with the level of the entry that will carry the result
 * @returns undefined if they are in force already, or if a member's are unknown
 */
export function negotiateRules(
  format: FormatInfo,
  members: readonly Supported[],
): ApplicationRules | undefined {
  const version = Math.min(...members.map(({ newestVersion = 0 }) => newestVersion));
  if (format.version === undefined || version < format.version) return undefined;
  const commands = format.level < APPLY_CHECKS_LEVEL ? undefined : commonCommands(members);
  if (version === format.version) {
    return isSameList(commands, format.commands) ? undefined : { commands: commands ?? null };
  }
  const checked = members.every(({ newest }) => (newest ?? 0) >= APPLY_CHECKS_LEVEL);
  return { version, ...(checked && { checked }), commands };
}

function commonCommands(members: readonly Supported[]): readonly string[] | undefined {
  const lists = members.flatMap(({ newestCommands }) => (newestCommands ? [newestCommands] : []));
  return lists[0]?.filter((name) => lists.every((list) => list.includes(name)));
}

function isSameList(one?: readonly string[], other?: readonly string[]): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}
