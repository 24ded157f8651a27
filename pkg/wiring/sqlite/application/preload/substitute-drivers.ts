import Module, { createRequire } from "node:module";
import { isOwnThread } from "../../../../runtime/node/threads.ts";
import { driverOf } from "./driver-packages.ts";
import type * as Substitutes from "./substitutes.ts";

const load = createRequire(import.meta.url);

/** A process that loads no driver and does not listen, such as npm, loads nothing else of this package. */
export const substitutes = (): typeof Substitutes => load("./driver-substitutes.js");

/** Call with each addon that has loaded. That of `libsql` has a package name for each platform. */
export function substituteLibsql(addon: { exports: unknown }): void {
  const functions = Object(addon.exports);
  if ("databaseOpen" in functions && "statementRowsSync" in functions && !isOwnThread())
    addon.exports = substitutes().forLibsql(functions);
}

/**
 * Replaces the exports of each copy of a driver when it has loaded. Both are CommonJS packages, which
 * Node.js runs in `Module.prototype._compile` for `import` too. That needs no loader thread.
 */
export function substituteDrivers(): void {
  const substitute = (module: Module): void => {
    // A module that a program compiles from a string need not have a file name.
    const driver = driverOf(module.filename ?? "");
    if (driver === "better-sqlite3")
      module.exports = substitutes().forBetterSqlite3(module.exports);
    else if (driver === "sqlite3") module.exports = substitutes().forSqlite3(module.exports);
  };
  const prototype = Module.prototype as Module & { _compile(...args: unknown[]): unknown };
  const original = prototype._compile;
  prototype._compile = function (this: Module, ...args: unknown[]): unknown {
    const result = original.apply(this, args);
    if (!isOwnThread()) substitute(this);
    return result;
  };
  // An earlier preload may have loaded a driver.
  for (const module of Object.values(load.cache)) if (module?.loaded) substitute(module);
}
