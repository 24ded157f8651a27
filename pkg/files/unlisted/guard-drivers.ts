/** Checks the opens of the real SQLite drivers in their native parts, which every copy and fork passes. */

import { pathToFileURL } from "node:url";
import { pathOf } from "../../sqlite/file/path-of.ts";
import { checkDatabase } from "./guard-calls.ts";

type Class = new (...args: unknown[]) => object;
type Call = (...args: unknown[]) => unknown;

/** The flags of the package `sqlite3`. */
const OPEN = { readOnly: 0x1, readWrite: 0x2, create: 0x4, fullMutex: 0x10000 };

let isGuarding = false;

/** Covers the addons that load from now on. */
export function guardAddonOpens(): void {
  if (isGuarding) return;
  isGuarding = true;
  const { dlopen } = process;
  process.dlopen = (module, filename, ...flags) => {
    dlopen.call(process, module, filename, ...flags);
    const addon = Object(Reflect.get(module, "exports"));
    if ("statementRowsSync" in addon) addon.databaseOpen &&= checkLibsqlOpen(addon.databaseOpen);
    else if (typeof addon.Database === "function" && /sqlite/i.test(filename))
      Reflect.defineProperty(addon, "Database", { value: checked(addon.Database, checkAddonOpen) });
  };
}

/** The class that replaces `DatabaseSync` of `node:sqlite`. */
export function guardBuiltIn<Real extends Class>(real: Real): Real {
  return checked(real, (args) => {
    const [location, options] = args;
    const name =
      location instanceof Uint8Array
        ? Buffer.from(location).toString()
        : (Object(location).href ?? location);
    if (typeof name !== "string" || Object(options).readOnly || !checkDatabase(name)) return args;
    return [location, { ...Object(options), readOnly: true }];
  });
}

function checked<Real extends Class>(real: Real, check: (args: unknown[]) => unknown[]): Real {
  const proxy: Real = new Proxy(real, {
    construct: (target, args, newTarget) =>
      Reflect.construct(target, check(args), newTarget === proxy ? target : newTarget),
  });
  return proxy;
}

/** The arguments for the addon of `better-sqlite3` or `sqlite3`. */
function checkAddonOpen(args: unknown[]): unknown[] {
  const [name, given, isAnonymous, isReadOnly, mustExist] = args;
  if (typeof name !== "string" || isAnonymous === true || isReadOnly === true) return args;
  if (isReadOnly === false)
    return checkDatabase(name, mustExist ? "existing" : "any") ? args.with(3, true) : args;
  const hasMode = Number.isInteger(given);
  const mode = hasMode ? Number(given) : OPEN.readWrite | OPEN.create | OPEN.fullMutex;
  const readOnly = (mode & ~(OPEN.readWrite | OPEN.create)) | OPEN.readOnly;
  const callback = args[hasMode ? 2 : 1];
  try {
    const kind = mode & OPEN.create ? "any" : "existing";
    return mode & OPEN.readWrite && checkDatabase(name, kind) ? [name, readOnly, callback] : args;
  } catch (refusal) {
    // This driver reports a failed open later, and a read-only open of a missing file fails.
    function report(this: NodeJS.EventEmitter, error: Error | null): void {
      const failure = error && Object.assign(error, { message: (refusal as Error).message });
      if (typeof callback === "function") callback.call(this, failure);
      else if (failure) this.emit("error", failure);
    }
    return [name, readOnly, report];
  }
}

/** The addon of `libsql` has no option for it, but takes a URI. */
function checkLibsqlOpen(open: Call): Call {
  return (name, ...rest) => {
    const isFile = typeof name === "string" && !/^(libsql|https?):\/\//.test(name);
    const isReadOnly = isFile && checkDatabase(name);
    return open(isReadOnly ? `${pathToFileURL(pathOf(name) ?? "")}?mode=ro` : name, ...rest);
  };
}
