import Module, { createRequire } from "node:module";
import { isOwnThread } from "../../../../runtime/node/threads.js";
import type * as Substitutes from "./substitutes.js";

/** The entry points of both packages, including forks in a scope and per-platform entry points. */
const BETTER_SQLITE3 = /[\\/]better-sqlite3[\\/]lib[\\/](index|(linux|darwin|win32)\w*-\w+)\.js$/;
const SQLITE3 = /[\\/]sqlite3[\\/]lib[\\/]sqlite3\.js$/;

const load = createRequire(import.meta.url);

/** A process that loads no driver and does not listen, such as npm, loads nothing else of this package. */
export const substitutes = (): typeof Substitutes => load("./driver-substitutes.js");

/**
 * Replaces the exports of each copy of a driver when it has loaded. Both are CommonJS packages, which
 * Node.js runs in `Module.prototype._compile` for `import` too. That needs no loader thread.
 */
export function substituteDrivers(): void {
  const substitute = (module: Module): void => {
    if (BETTER_SQLITE3.test(module.filename))
      module.exports = substitutes().forBetterSqlite3(module.exports);
    else if (SQLITE3.test(module.filename))
      module.exports = substitutes().forSqlite3(module.exports);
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
