/** Puts the `WriteGuard` before the writing calls of `fs`, and offers it to the SQLite drivers. */

import fs, { type Stats } from "node:fs";
import type { FileHandle } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { fileURLToPath } from "node:url";
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads";
import { writeStandardError } from "../../runtime/node/host-process.ts";
import { isOwnThread } from "../../runtime/node/threads.ts";
import { nextTick } from "../../runtime/node/time.ts";
import { pathOf } from "../../sqlite/file/path-of.ts";
import { type Change, type Refusal, WriteGuard } from "./guard.ts";
import { attempt, POLICY_VARIABLE, type WritePolicy } from "./record.ts";

type Args = readonly unknown[];
type Call = (...args: unknown[]) => unknown;
type Check = (guard: WriteGuard, args: Args) => Refusal | undefined;
type Form = "sync" | "callback" | "promise";

let policy: WritePolicy | undefined;
let guard: WriteGuard | undefined;
let wrapsCalls = false;
/** `fs` implements some calls with others, and the guard has calls of its own. */
let isNested = false;

const { O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, COPYFILE_EXCL } = fs.constants;
const NEW_ENTRY: Change = { creates: true, isOfEntry: true };
const ERRORS = {
  EROFS: { errno: -30, text: "read-only file system" },
  EBUSY: { errno: -16, text: "resource busy or locked" },
  ENOSPC: { errno: -28, text: "no space left on device" },
};

/** @returns undefined for a descriptor, and for an argument that `fs` rejects */
function toPath(given: unknown): string | undefined {
  if (given instanceof Uint8Array) return toPath(Buffer.from(given).toString());
  if (typeof given === "string") return given === "" || given.includes("\0") ? undefined : given;
  return Object(given).href ? attempt(() => fileURLToPath(given as URL)) : undefined;
}

function lengthOf(data: unknown, encoding?: unknown): number {
  if (Array.isArray(data)) return data.reduce((sum, one) => sum + lengthOf(one), 0);
  if (typeof data === "string") return Buffer.byteLength(data, encoding as BufferEncoding);
  return ArrayBuffer.isView(data) ? data.byteLength : 0;
}

function ofFlags(flags: unknown): Change {
  const has = (letters: RegExp, bits: number): boolean =>
    typeof flags === "string" ? letters.test(flags) : (Number(flags) & bits) !== 0;
  const modifies = has(/[wa+]/, O_WRONLY | O_RDWR | O_TRUNC) && !has(/x/, O_EXCL);
  return { creates: has(/[wa]/, O_CREAT), modifies };
}

/** Checks the path at that position of the arguments. */
const at =
  (position: number, changeOf: (args: Args) => Change): Check =>
  (guard, args) => {
    const file = toPath(args[position]);
    const change = changeOf(args);
    return file && (change.creates || change.modifies) ? guard.change(file, change) : undefined;
  };

const sizeOfSource = (given: unknown) => (): number =>
  attempt(() => fs.statSync(given as string).size) ?? 0;

const writing =
  (byDefault: string): Check =>
  (guard, args) => {
    const [target, data, options] = args;
    const { flag = byDefault, encoding = options } = Object(options);
    const length = (): number => lengthOf(data, typeof encoding === "string" ? encoding : "utf8");
    const descriptor = typeof target === "number" ? target : Object(target).fd;
    if (typeof descriptor === "number") return guard.append(descriptor, length());
    const appends = typeof flag === "string" ? flag.includes("a") : (flag & O_APPEND) !== 0;
    const size = (before: number): number => length() + (appends ? before : 0);
    return at(0, () => ({ ...ofFlags(flag || byDefault), size }))(guard, args);
  };

/** A write at a position may change the file in place, as a database does, and passes. */
const appending: Check = (guard, [descriptor, data, offset, length, position]) => {
  const isView = ArrayBuffer.isView(data);
  const where = isView ? (Object(offset).position ?? position) : offset;
  if (typeof descriptor !== "number" || (typeof where === "number" && where >= 0)) return undefined;
  return guard.append(descriptor, isView && typeof length === "number" ? length : lengthOf(data));
};

const removing: Check = (guard, [given]) => {
  const file = toPath(given);
  return file ? guard.remove(file) : undefined;
};

const toMode = (mode: unknown): number =>
  typeof mode === "string" ? Number.parseInt(mode, 8) : Number(mode);
const chmod = ([, mode]: Args): Change => ({
  modifies: (stats: Stats) => (stats.mode & 0o7777) !== (toMode(mode) & 0o7777),
});
const chown = ([, uid, gid]: Args): Change => ({
  modifies: (stats: Stats) =>
    (uid !== -1 && uid !== stats.uid) || (gid !== -1 && gid !== stats.gid),
});
const temporary: Check = (guard, [prefix]) => guard.change(`${toPath(prefix)}XXXXXX`, NEW_ENTRY);

/** A copy into an existing directory changes only the entries that the source has. */
const copying: Check = (guard, [from, to, options]) => {
  const [source, target] = [toPath(from), toPath(to)];
  const stats = source && attempt(() => fs.lstatSync(source));
  if (!source || !target || !stats) return undefined;
  const isDirectory = stats.isDirectory();
  if (!isDirectory || !attempt(() => fs.statSync(target))?.isDirectory()) {
    const modifies = Object(options).force !== false;
    return guard.change(target, { creates: "with parents", modifies });
  }
  if (guard.covers(target)) return undefined;
  for (const name of attempt(() => fs.readdirSync(source)) ?? []) {
    const refusal = copying(guard, [`${source}/${name}`, `${target}/${name}`, options]);
    if (refusal) return refusal;
  }
  return undefined;
};

/** By the name of the call, without `Sync`. A stream makes these calls too. */
const CHECKS: Readonly<Record<string, Check>> = {
  open: at(0, ([, flags]) => ofFlags(flags)),
  writeFile: writing("w"),
  appendFile: writing("a"),
  truncate: at(0, ([, length]) => ({
    modifies: (stats) => stats.size !== (Number(length) || 0),
    size: () => Number(length) || 0,
  })),
  copyFile: at(1, ([from, , mode]) => ({
    creates: fs.existsSync(from as string),
    modifies: fs.existsSync(from as string) && !(Number(mode) & COPYFILE_EXCL),
    size: sizeOfSource(from),
  })),
  cp: copying,
  mkdir: at(0, ([, options]) => ({
    creates: Object(options).recursive ? "with parents" : true,
    isOfEntry: true,
    isDirectory: true,
  })),
  mkdtemp: temporary,
  mkdtempDisposable: temporary,
  mkstemp: temporary,
  symlink: at(1, () => NEW_ENTRY),
  link: at(1, ([from]) => ({ ...NEW_ENTRY, size: sizeOfSource(from) })),
  rename(guard, args) {
    const [from, to] = [toPath(args[0]), toPath(args[1])];
    return from && to ? guard.rename(from, to) : undefined;
  },
  unlink: removing,
  rm: removing,
  rmdir: removing,
  chmod: at(0, chmod),
  lchmod: at(0, (args) => ({ ...chmod(args), isOfEntry: true })),
  chown: at(0, chown),
  lchown: at(0, (args) => ({ ...chown(args), isOfEntry: true })),
  utimes: at(0, () => ({ modifies: true })),
  lutimes: at(0, () => ({ modifies: true, isOfEntry: true })),
};

function currentGuard(): WriteGuard | undefined {
  if (policy === undefined || isOwnThread()) return undefined;
  guard ??= new WriteGuard(policy);
  return guard;
}

/** Only a trial under `run` records the calls that it does not refuse. */
function checksCalls(): boolean {
  return wrapsCalls && policy !== undefined && (policy.canList || policy.mayRefuse);
}

function nested<T>(work: () => T): T {
  const before = isNested;
  isNested = true;
  try {
    return work();
  } finally {
    isNested = before;
  }
}

function toError({ code, reason }: Refusal, syscall: string, given: unknown): Error {
  const { errno, text } = ERRORS[code];
  const path = toPath(given);
  const message = `${code}: ${text}, ${syscall}${path ? ` '${path}'` : ""}: ${reason}`;
  return Object.assign(new Error(message), { errno, code, syscall, ...(path && { path }) });
}

/** @param isMethod - of a file handle, whose descriptor is the first argument of the check */
function wrap(owner: object, name: string, form: Form, check: Check, isMethod = false): void {
  const original = Reflect.get(owner, name);
  if (typeof original !== "function") return;
  const syscall = name.replace(/Sync$/, "").replace(/^(write|append)File$/, "open");
  const apply = (target: Call, self: FileHandle, args: unknown[]): unknown => {
    const guard = isNested || !checksCalls() ? undefined : currentGuard();
    if (guard === undefined) return Reflect.apply(target, self, args);
    return nested(() => {
      const refusal = check(guard, isMethod ? [self.fd, ...args] : args);
      if (refusal === undefined) return Reflect.apply(target, self, args);
      const error = toError(refusal, syscall, isMethod ? undefined : args[0]);
      if (form === "promise") return Promise.reject(error);
      const callback = form === "callback" && args.findLast((one) => typeof one === "function");
      if (!callback) throw error;
      return nextTick(() => (callback as Call)(error));
    });
  };
  Reflect.set(owner, name, new Proxy(original, { apply }));
}

/** Only the limits concern a descriptor, because its open was checked. */
function guardDescriptors(): void {
  for (const name of ["write", "writev"]) {
    wrap(fs, name, "callback", appending);
    wrap(fs, `${name}Sync`, "sync", appending);
  }
  // The class of file handles is not exported.
  let isWrapped = false;
  const wrapClass = (result: FileHandle | { readonly handle: FileHandle }): unknown => {
    const prototype = Object.getPrototypeOf("handle" in result ? result.handle : result);
    const checks = { write: appending, writev: appending, ...CHECKS };
    if (!isWrapped)
      for (const name of ["write", "writev", "writeFile", "appendFile"] as const)
        wrap(prototype, name, "promise", Reflect.get(checks, name), true);
    isWrapped = true;
    return result;
  };
  const apply = (target: Call, self: unknown, args: unknown[]): unknown => {
    const opened = Reflect.apply(target, self, args) as Promise<FileHandle>;
    return isWrapped ? opened : opened.then(wrapClass);
  };
  for (const name of ["open", "mkstemp"].filter((one) => one in fs.promises))
    Reflect.set(fs.promises, name, new Proxy(Reflect.get(fs.promises, name), { apply }));
}

/**
 * Without `run`, the wrappers take effect with `adoptPolicy`. Later wrappers of `fs` may call them.
 * @param isSupervised - the process runs under `run`, which gives a script no policy
 */
export function guardWrites(isSupervised: boolean): void {
  // A worker may have an environment of its own.
  const text = process.env[POLICY_VARIABLE] ?? getEnvironmentData(POLICY_VARIABLE);
  if (typeof text === "string") {
    setEnvironmentData(POLICY_VARIABLE, text);
    policy = JSON.parse(text) as WritePolicy;
  } else if (isSupervised) return;
  wrapsCalls = true;
  for (const [name, check] of Object.entries(CHECKS)) {
    wrap(fs, name, "callback", check);
    wrap(fs, `${name}Sync`, "sync", check);
    wrap(fs.promises, name, "promise", check);
  }
  if (policy?.mayRefuse && policy.settings.listed.length > 0) guardDescriptors();
  syncBuiltinESMExports();
}

/** @param given - the first argument of a call of `fs` */
export function isReplicated(given: unknown): boolean {
  const file = toPath(given);
  return file !== undefined && nested(() => currentGuard()?.replicates(file) === true);
}

/** Without `run`, the settings are known only from the first open of a database, or `listen`. */
export function adoptPolicy(load: () => WritePolicy): void {
  // The open of the named database reports invalid settings.
  policy ??= attempt(load);
}

const readOnlyFiles = new Set<string>();
/** A backup is treated as `fs` treats a file, although this package opens it as a database. */
const copies = new Set<string>();

/**
 * Call before a driver opens a database for writing.
 * @param kind - `existing`: the driver would not create it; `copy`: it is the destination of a backup
 * @returns whether it must be opened read-only
 * @throws Error with the code `SQLITE_CANTOPEN` if it must not be created
 */
export function checkDatabase(name: string, kind: "any" | "existing" | "copy" = "any"): boolean {
  const file = /^file:.*[?&](mode=ro|immutable=1)\b/.test(name) ? undefined : pathOf(name);
  if (file === undefined || (kind === "existing" && !fs.existsSync(file))) return false;
  const isCopy = kind === "copy";
  if (isCopy && !checksCalls()) copies.add(file);
  const refusal = !copies.has(file) && nested(() => currentGuard()?.openDatabase(file));
  if (!refusal) return false;
  const named = isCopy || refusal.code !== "EROFS" ? undefined : policy?.settings.database;
  const reason = refusal.reason + (named ? `. NORNICDB_SQLITE_FILE names ${named}` : "");
  if (isCopy || !refusal.exists) {
    const message = `unable to open database file (${refusal.code}): ${reason}`;
    throw Object.assign(new Error(message), { code: "SQLITE_CANTOPEN" });
  }
  if (!readOnlyFiles.has(file))
    writeStandardError(`nornic-replication: Warning: a database is opened read-only: ${reason}\n`);
  readOnlyFiles.add(file);
  return true;
}
