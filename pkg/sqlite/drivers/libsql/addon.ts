import { AdapterFile } from "../adapter/database.ts";
import type { NodeOf } from "../node.ts";
import { LibsqlDatabase } from "./database.ts";
import { addonError } from "./errors.ts";
import { LibsqlRows, LibsqlStatement, type Timings } from "./statement.ts";

type AddonFunction = (this: unknown, ...args: unknown[]) => unknown;
export type LibsqlAddon = Readonly<Record<string, AddonFunction>>;

const REMOTE = /^(libsql|https?):\/\//;

/**
 * Returns the functions of the addon of `libsql`, which serve the replicated file too. The package's
 * own JavaScript calls them, so `libsql`, `libsql/promise` and a bundled copy all keep their classes.
 */
export function libsqlAddon(nodeOf: NodeOf, real: LibsqlAddon): LibsqlAddon {
  let timings: Timings | undefined;
  const fileOf = (name: unknown): AdapterFile | undefined => {
    if (typeof name !== "string" || REMOTE.test(name)) return undefined;
    const file = new AdapterFile(name, nodeOf, addonError);
    return file.isReplicated ? file : undefined;
  };
  const addon = Object.entries(real).map(([name, original]) => {
    const openReplica: AddonFunction = (...args) =>
      fileOf(args[0])?.refuse("syncUrl, an embedded replica,", "remove it") ?? original(...args);
    return [name, /^databaseOpen./.test(name) ? openReplica : dispatching(name, original)];
  });
  return {
    ...Object.fromEntries(addon),
    databaseInTransaction: (database) =>
      database instanceof LibsqlDatabase
        ? database.databaseInTransaction()
        : real.databaseInTransaction?.(database),
    databaseOpen(...args) {
      const file = fileOf(args[0]);
      if (file === undefined) return real.databaseOpen?.(...args);
      // Older versions have no cipher before the key, and no timeout after it.
      const [, , cipher, key = cipher, busyMs = 0] = args;
      if (key) file.refuse("encryptionKey", "encrypt the volume instead");
      if (typeof busyMs !== "number") throw new TypeError("failed to downcast any to number");
      timings ??= timingsOf(real);
      return new LibsqlDatabase(file, Math.max(0, Math.trunc(busyMs) || 0), timings);
    },
  };
}

function timingsOf(real: LibsqlAddon): Timings {
  const database = real.databaseOpen?.(":memory:", "", "aes256cbc", "", 0, "");
  const statement = real.databasePrepareSync?.call(database, "SELECT 1");
  const inGet = "_metadata" in Object(real.statementGet?.call(statement, []));
  return { inGet, inRun: "duration" in Object(real.statementRun?.call(statement, [])) };
}

function dispatching(name: string, original: AddonFunction): AddonFunction {
  return function (...args) {
    const isOwn = this instanceof LibsqlStatement || this instanceof LibsqlDatabase;
    if (!isOwn && !(this instanceof LibsqlRows)) return original.apply(this, args);
    const method: AddonFunction | undefined = Reflect.get(this as object, name);
    return method ? method.apply(this, args) : (this as LibsqlDatabase).refuse(name);
  };
}
