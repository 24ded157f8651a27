import { IS_OWN, NativeDatabase } from "../../file/connection.ts";
import { DriverConnection } from "../connection.ts";
import { cannotOpen } from "../errors.ts";
import type { NodeOf } from "../node.ts";
import { booleanOption, optionsOf } from "./arguments.ts";
import { ReplicatedDatabase } from "./database.ts";
import { Handle, toDriverError } from "./handle.ts";
import { describeOriginal, type Original } from "./original.ts";

type Constructor = typeof NativeDatabase;
type Methods = Record<string, (...args: unknown[]) => unknown>;

const REPLICATED = Symbol("replicated database");
const DEFAULT_TIMEOUT_MS = 5_000;

/**
 * Returns the constructor of better-sqlite3. It extends the real one, which opens every file that
 * `nodeOf` does not claim, so subclasses and `instanceof` work for both kinds of handle.
 */
export function betterSqlite3Module(
  nodeOf: NodeOf,
  real: Constructor = NativeDatabase,
): Constructor {
  // In a bundle, `NativeDatabase` is a proxy that ignores `new.target`.
  const base = real.prototype.constructor as Constructor;
  const original = describeOriginal(real);
  function Database(this: object, filename?: unknown, options?: unknown): object {
    const target = new.target ?? Database;
    const self: object = new.target ? this : Object.create(Database.prototype);
    const isReplicated =
      typeof filename === "string" &&
      !(IS_OWN in Object(options)) &&
      open(self, filename, options, nodeOf, original);
    return isReplicated ? self : Reflect.construct(base, [filename, options], target);
  }
  Object.setPrototypeOf(Database.prototype, base.prototype);
  for (const name of Object.getOwnPropertyNames(ReplicatedDatabase.prototype)) {
    if (name === "constructor" || !(name in base.prototype)) continue;
    Database.prototype[name] = function (
      this: { [REPLICATED]?: Methods },
      ...args: unknown[]
    ): unknown {
      const replicated = this[REPLICATED];
      return replicated
        ? replicated[name]?.(...args)
        : (base.prototype as unknown as Methods)[name]?.apply(this, args);
    };
  }
  return Object.assign(Database, { SqliteError: real.SqliteError }) as unknown as Constructor;
}

/** Makes `self` a handle of the replicated file. @returns false for any other file */
function open(
  self: object,
  name: string,
  given: unknown,
  nodeOf: NodeOf,
  original: Original,
): boolean {
  const attempt = <T>(work: () => T): T => {
    try {
      return work();
    } catch (error) {
      throw toDriverError(cannotOpen(error), original.errorClass);
    }
  };
  const node = attempt(() => nodeOf(name.trim()));
  if (node === undefined) return false;
  const options = optionsOf(given);
  const isReadOnly = booleanOption(options, "readonly");
  // The real constructor checks the other options.
  new NativeDatabase(":memory:", { ...options, readonly: false, nativeBinding: undefined }).close();
  const busyMs = Number(options.timeout ?? DEFAULT_TIMEOUT_MS);
  const steps = DriverConnection.open(node, nodeOf, {
    mustExist: isReadOnly || options.fileMustExist === true,
    isReadOnly,
    busyMs,
    isBlocking: true,
    hasForeignKeys: true,
  });
  const connection = attempt(() => node.block(steps));
  const handle = new Handle(
    connection,
    original,
    (options.verbose ?? undefined) as Handle["verbose"],
  );
  const getters = {
    name: () => name,
    open: () => handle.isOpen,
    inTransaction: () => handle.isInTransaction,
    readonly: () => isReadOnly,
    memory: () => false,
  };
  for (const [key, get] of Object.entries(getters))
    Object.defineProperty(self, key, { get, enumerable: true });
  Object.defineProperty(self, REPLICATED, { value: new ReplicatedDatabase(handle, self) });
  return true;
}
