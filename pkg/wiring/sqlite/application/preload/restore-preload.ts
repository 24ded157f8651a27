/**
 * HO-8: gives the preload and the instance's variables to every child and worker, also to one whose
 * environment the application replaces, as a process manager does.
 */

import { syncBuiltinESMExports } from "node:module";
import { OUTPUT_VARIABLE } from "../../../../files/output/protocol.ts";
import { isOwnThreadProgram } from "../../../../runtime/node/threads.ts";
import { withPreload } from "../../preload-option.ts";

type Call = (...args: unknown[]) => unknown;
type Restore = (env: NodeJS.ProcessEnv) => NodeJS.ProcessEnv;

/** Does nothing unless the instance's output is held. */
export function restorePreload(): void {
  if (!process.env[OUTPUT_VARIABLE]) return;
  const own = Object.entries(process.env).filter(([name]) => name.startsWith("NORNIC_"));
  const restore: Restore = (env) => {
    const restored: NodeJS.ProcessEnv = {};
    // Node.js also passes on inherited properties.
    for (const name in env) restored[name] = env[name];
    for (const [name, value] of own) restored[name] ??= value;
    return { ...restored, NODE_OPTIONS: withPreload(`${env.NODE_OPTIONS ?? ""}`) };
  };
  restoreInChildren(restore);
  restoreInWorkers(restore);
  syncBuiltinESMExports();
}

function wrapArguments(owner: object, name: string, change: (args: unknown[]) => unknown[]): void {
  const apply = (original: Call, self: unknown, args: unknown[]): unknown =>
    Reflect.apply(original, self, change(args));
  Reflect.set(owner, name, new Proxy(Reflect.get(owner, name), { apply }));
}

function restoreInChildren(restore: Restore): void {
  const children = process.getBuiltinModule("node:child_process");
  // Every asynchronous call ends here, also those of `node:cluster`.
  wrapArguments(children.ChildProcess.prototype, "spawn", (args) => {
    const { envPairs } = Object(args[0]);
    if (!Array.isArray(envPairs)) return args;
    const env = Object.fromEntries(envPairs.map((pair: string) => pair.split(/=(.*)/s, 2)));
    const pairs = Object.entries(restore(env)).map((pair) => pair.join("="));
    return args.with(0, { ...Object(args[0]), envPairs: pairs });
  });
  for (const name of ["spawnSync", "execSync", "execFileSync"])
    wrapArguments(children, name, ([command, ...rest]) => {
      const hasList = name !== "execSync" && (rest[0] == null || Array.isArray(rest[0]));
      const options = rest[hasList ? 1 : 0] ?? {};
      // Node.js rejects any other argument.
      if (typeof options !== "object") return [command, ...rest];
      const env = restore(Object(options).env || process.env);
      return [command, ...(hasList ? [rest[0] ?? []] : []), { ...options, env }];
    });
  if ("execve" in process)
    wrapArguments(process, "execve", ([file, args, env = process.env]) => [
      file,
      args,
      restore(env as NodeJS.ProcessEnv),
    ]);
}

function restoreInWorkers(restore: Restore): void {
  const threads = process.getBuiltinModule("node:worker_threads");
  const proxy: typeof threads.Worker = new Proxy(threads.Worker, {
    construct(target, args, newTarget) {
      const [program, options] = args;
      const env = options?.env ?? process.env;
      const restored = typeof env === "object" && !isOwnThreadProgram(program) ? restore(env) : {};
      // Without an environment of its own, a worker keeps the options of its parent.
      const isIntact = Object.entries(restored).every(([name, value]) => env[name] === value);
      const given = isIntact ? args : [program, { ...options, env: restored }];
      return Reflect.construct(target, given, newTarget === proxy ? target : newTarget);
    },
  });
  Reflect.set(threads, "Worker", proxy);
}
