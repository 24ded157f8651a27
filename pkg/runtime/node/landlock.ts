/** Starts a command that can write only to the given paths, through Linux's Landlock. */

import { execFile } from "node:child_process";

interface Request {
  readonly granted: readonly string[];
  /** Empty for a probe. */
  readonly command: readonly string[];
  /** That of the command. The launcher must not load its preloads. */
  readonly nodeOptions?: string | undefined;
}

/**
 * The program of the launcher, which restricts itself and then becomes the command. It is passed as
 * text, because a resolver such as Yarn's is a preload too, and so it uses nothing of this module.
 */
function launch({ granted, command, nodeOptions }: Request): void {
  const { fstatSync, openSync, writeSync } = process.getBuiltinModule("node:fs");
  const { dlopen, getInt32, getRawPointer } = process.getBuiltinModule("node:ffi");
  const words = (count: number) => ({ return: "i64", arguments: Array(count).fill("i64") });
  const libc = dlopen(null, {
    ...{ syscall: words(5), prctl: words(5), fcntl: words(3), signal: words(2), execvp: words(2) },
    __errno_location: words(0),
  } as never).functions as unknown as Record<string, (...args: bigint[]) => bigint>;
  const call = (name: string, ...args: (number | bigint)[]): number =>
    Number(BigInt.asIntN(32, libc[name]?.(...args.map(BigInt)) ?? -1n));
  const errno = libc.__errno_location?.() as bigint;
  const check = (result: number, what: string): number => {
    if (result >= 0) return result;
    const [code = "an error"] =
      process.getBuiltinModule("node:util").getSystemErrorMap().get(-getInt32(errno)) ?? [];
    writeSync(2, `nornic-replication: ${what} has failed with ${code}\n`);
    // As in a shell.
    return process.exit(code === "ENOENT" ? 127 : 126);
  };
  const [CREATE_RULESET, ADD_RULE, RESTRICT_SELF, PATH_BENEATH] = [444, 445, 446, 1];
  const [O_PATH, NO_NEW_PRIVS, F_SETFD, SIGPIPE, SIGXFSZ] = [0o10000000, 38, 2, 13, 25];
  const version = check(call("syscall", CREATE_RULESET, 0, 0, 1, 0), "Landlock");
  // Version 1 forbids every rename between directories.
  if (version < 2) process.exit(126);
  // Writing and, from version 3, truncating.
  const ofFiles = (1n << 1n) | (version >= 3 ? 1n << 14n : 0n);
  // Also removing, moving, and making every kind of entry but a socket.
  const ofDirectories = ofFiles | 0b11_1101_1111_0000n;
  const attributes = Buffer.alloc(12);
  const pointer = getRawPointer(attributes);
  attributes.writeBigUInt64LE(ofDirectories);
  const ruleset = check(call("syscall", CREATE_RULESET, pointer, 8, 0, 0), "Landlock");
  const streams = [1, 2].filter((one) => fstatSync(one).isFile());
  for (const file of [...granted, ...streams.map((one) => `/proc/self/fd/${one}`)]) {
    const descriptor = openSync(file, O_PATH);
    attributes.writeBigUInt64LE(fstatSync(descriptor).isDirectory() ? ofDirectories : ofFiles);
    attributes.writeInt32LE(descriptor, 8);
    // The kernel takes no rule for a stream in memory, and does not restrict it.
    const result = call("syscall", ADD_RULE, ruleset, PATH_BENEATH, pointer, 0);
    if (granted.includes(file)) check(result, `Landlock for ${file}`);
  }
  check(call("prctl", NO_NEW_PRIVS, 1, 0, 0, 0), "prctl");
  check(call("syscall", RESTRICT_SELF, ruleset, 0, 0, 0), "Landlock");
  if (command.length === 0) return;
  if (nodeOptions !== undefined) process.env.NODE_OPTIONS = nodeOptions;
  // Node.js has marked its standard streams to be closed, and ignores these signals.
  for (const descriptor of [0, 1, 2]) call("fcntl", descriptor, F_SETFD, 0);
  for (const signal of [SIGPIPE, SIGXFSZ]) call("signal", signal, 0);
  const texts = command.map((one) => Buffer.from(`${one}\0`));
  const argv = Buffer.from(BigUint64Array.from([...texts.map(getRawPointer), 0n]).buffer);
  check(call("execvp", argv.readBigUInt64LE(), getRawPointer(argv)), `The start of ${command[0]}`);
  // Their memory must outlast the call.
  texts.length = 0;
}

/** @returns the command and its environment, which are started in place of the given ones */
export function underLandlock(
  granted: readonly string[],
  command: readonly string[],
  { NODE_OPTIONS: nodeOptions, ...env }: NodeJS.ProcessEnv,
): [command: string[], env: NodeJS.ProcessEnv] {
  const request: Request = { granted, command, nodeOptions };
  const source = `(${launch})(${JSON.stringify(request)})`;
  return [[process.execPath, "--experimental-ffi", "--no-warnings", "-e", source], env];
}

/** The kernel may lack it, and a container's filter of system calls may refuse it. */
export function probeLandlock(): Promise<boolean> {
  if (process.platform !== "linux" || !["x64", "arm64"].includes(process.arch))
    return Promise.resolve(false);
  const [[program = "", ...args], env] = underLandlock([], [], process.env);
  return new Promise((resolve) => execFile(program, args, { env }, (error) => resolve(!error)));
}
