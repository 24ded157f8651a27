/** Other processes, as `/proc` describes them. Without it, as on macOS, nothing is known of them. */

import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { constants } from "node:os";
import path from "node:path";
import { isatty } from "node:tty";

const SHELL = /^((ba|da|a|k|mk|z)?sh|busybox)$/;
const NODE = /^node(js)?$/;
/** npm replaces its command line with a title. The others are scripts, as is `node --run`. */
const PACKAGE_MANAGER =
  /^(np[mx]|pnp[mx]|yarn(pkg)?|corepack)(-cli|-[\d.]+)?(\.[cm]?js)?$|^--run\b/;

export interface ProcessStatus {
  readonly pid: number;
  /** A letter, such as `T` if it is stopped. */
  readonly state: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  /** The group that receives the signals of its terminal. */
  readonly foregroundGroup: number;
}

/** @returns undefined if the process has ended, also if it is a zombie */
export function statusOf(pid: number | "self"): ProcessStatus | undefined {
  const stat = read(pid, "stat");
  // The program's name precedes these fields, and may contain any character.
  const [state = "", ...fields] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  if (stat === "" || state === "Z") return undefined;
  const [parent = 0, group = 0, session = 0, _terminal, foregroundGroup = 0] = fields.map(Number);
  return { pid: Number.parseInt(stat, 10), state, parent, group, session, foregroundGroup };
}

/** The letter of each of its threads. */
export function threadStatesOf(pid: number): string {
  const threads = orEmpty(() => readdirSync(`/proc/${pid}/task`).join()).split(",");
  const stats = threads.map((thread) => read(pid, `task/${thread}/stat`));
  return stats.map((stat) => stat.charAt(stat.lastIndexOf(")") + 2)).join("");
}

/** @returns undefined without `/proc`, or if it shows the ids of another namespace */
export function ownStatus(): ProcessStatus | undefined {
  const status = statusOf("self");
  return status?.pid === process.pid ? status : undefined;
}

export function listProcesses(): ProcessStatus[] | undefined {
  if (ownStatus() === undefined) return undefined;
  const names = orEmpty(() => readdirSync("/proc").join()).split(",");
  return names.flatMap((name) => (/^\d+$/.test(name) && statusOf(Number(name))) || []);
}

export function isRunning(pid: number): boolean {
  return ownStatus() === undefined ? sendSignal(pid, 0) : statusOf(pid) !== undefined;
}

/** Whether the keys of a terminal, such as Ctrl-C, signal this process and its group. */
export function isInForeground(): boolean {
  const own = ownStatus();
  return [0, 1, 2].some(isatty) && own?.group === own?.foregroundGroup;
}

/**
 * @param target - a process id, or the negative id of a group
 * @returns false if no process has received the signal
 */
export function sendSignal(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, signal);
  } catch {
    return false;
  }
}

export function hasHandler(pid: number, signal: NodeJS.Signals): boolean {
  const [, mask = "0"] = /^SigCgt:\s*(\w+)/m.exec(read(pid, "status")) ?? [];
  return ((BigInt(`0x${mask}`) >> BigInt(constants.signals[signal] - 1)) & 1n) === 1n;
}

/** Looks at the environment with which the process has started. */
export function hasInEnvironment(pid: number, text: string): boolean {
  return read(pid, "environ").includes(text);
}

export function argumentsOf(pid: number): string[] {
  return read(pid, "cmdline").split("\0");
}

/** Also if an update has replaced its program, or a distribution has added the version to the name. */
export function runsNode(pid: number): boolean {
  const program = orEmpty(() => readlinkSync(`/proc/${pid}/exe`)).replace(/ \(deleted\)$/, "");
  return program === process.execPath || /^node(js)?(-?\d+)?$/.test(path.basename(program));
}

export function kindOf(pid: number): "shell" | "package manager" | "node" | "other" {
  const program = path.basename(orEmpty(() => readlinkSync(`/proc/${pid}/exe`)));
  if (SHELL.test(program)) return "shell";
  const [title = "", script = ""] = argumentsOf(pid);
  const names = [title.split(" ")[0] as string, NODE.test(program) ? script : ""];
  if (names.some((name) => PACKAGE_MANAGER.test(path.basename(name)))) return "package manager";
  return NODE.test(program) ? "node" : "other";
}

function read(pid: number | "self", file: string): string {
  return orEmpty(() => readFileSync(`/proc/${pid}/${file}`, "utf8"));
}

/** A process can end at any time. */
function orEmpty(get: () => string): string {
  try {
    return get();
  } catch {
    return "";
  }
}
