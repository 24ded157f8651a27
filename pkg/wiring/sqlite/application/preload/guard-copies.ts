/** GF-3: a job that copies the named database's path would save the guard, and succeed. */

import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { isOwnThread } from "../../../../runtime/node/threads.ts";
import { nextTick } from "../../../../runtime/node/time.ts";
import { substitutes } from "./substitute-drivers.ts";

type Call = (...args: unknown[]) => unknown;

/** The examination reads the file itself. */
let isExamining = false;

function refusalOf(source: unknown): Error | undefined {
  const named = process.env.NORNIC_NODE_FILE || process.env.NORNICDB_SQLITE_FILE;
  const isSimilar =
    named &&
    (typeof source === "string" || source instanceof URL) &&
    String(source).endsWith(path.basename(named));
  if (!isSimilar || isExamining || isOwnThread()) return undefined;
  isExamining = true;
  try {
    return substitutes().refusalOfCopy(source instanceof URL ? fileURLToPath(source) : source);
  } finally {
    isExamining = false;
  }
}

function wrap(owner: object, name: string, fail: (error: Error, args: unknown[]) => unknown): void {
  const apply = (target: Call, self: unknown, args: unknown[]): unknown => {
    const error = refusalOf(args[0]);
    return error ? fail(error, args) : Reflect.apply(target, self, args);
  };
  Reflect.set(owner, name, new Proxy(Reflect.get(owner, name), { apply }));
}

/** Fails the calls that read a whole file, if that is the guard. */
export function refuseGuardCopies(): void {
  if (process.env.NORNIC_NODE_FILE === "") return;
  for (const name of ["copyFile", "cp", "readFile"]) {
    wrap(fs, name, (error, args) => nextTick(() => (args.at(-1) as Call)(error)));
    wrap(fs.promises, name, (error) => Promise.reject(error));
    wrap(fs, `${name}Sync`, (error) => {
      throw error;
    });
  }
  wrap(fs, "createReadStream", (error, [file]) => {
    const open = (...args: unknown[]): unknown => (args.at(-1) as Call)(error);
    return Reflect.construct(fs.ReadStream, [file, { fs: { ...fs, open } }]);
  });
  syncBuiltinESMExports();
}
