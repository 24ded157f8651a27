/** The classes that an application sees. The preload loads this in every process, so it imports nothing. */

export type Methods = Record<PropertyKey, (...args: unknown[]) => unknown>;

/** The exports of `node:sqlite`. Later versions also have the classes without `Sync`. */
export interface NodeSqlite {
  readonly DatabaseSync: { new (...args: unknown[]): RealDatabase; readonly prototype: object };
  readonly StatementSync: { readonly prototype: object };
  readonly backup?: (...args: unknown[]) => Promise<number>;
}

export interface RealDatabase {
  prepare(sql: string, options?: unknown): RealStatement;
  exec(sql: string): void;
  function(name: string, body: () => unknown): void;
}

export interface RealStatement {
  get(...args: unknown[]): Record<string, unknown>;
  all(...args: unknown[]): Record<string, unknown>[];
  run(...args: unknown[]): Record<string, unknown>;
  setReadBigInts(isOn: boolean): void;
}

/** Serves the methods of a handle or a statement of the replicated file. */
export interface Implementation {
  /** Stands for every method that it lacks. */
  refuse(method: string): never;
}

export const IMPLEMENTATION: unique symbol = Symbol("replicated database");

export interface Facade {
  [IMPLEMENTATION]?: Implementation;
}

/** Returns a prototype with exactly the methods of the real one, for objects of both kinds. */
export function facadeOf(real: object): object {
  const prototype: Methods = Object.create(real);
  for (const key of Reflect.ownKeys(real)) {
    const { value } = Reflect.getOwnPropertyDescriptor(real, key) as PropertyDescriptor;
    if (key === "constructor" || typeof value !== "function") continue;
    const name = key === Symbol.dispose ? "dispose" : String(key);
    function method(this: Facade, ...args: unknown[]): unknown {
      const own = this?.[IMPLEMENTATION];
      if (own === undefined)
        return Reflect.apply((real as Methods)[key] as typeof value, this, args);
      const implemented = (own as unknown as Methods)[name];
      return implemented === undefined ? own.refuse(name) : implemented.apply(own, args);
    }
    Reflect.defineProperty(prototype, key, { value: method, writable: true, configurable: true });
  }
  return prototype;
}

export interface Replicator {
  /** Makes `self` a handle of the replicated file. @returns false for any other file */
  open(self: Facade, args: readonly unknown[]): boolean;
  backup(args: readonly unknown[]): Promise<number>;
}

/**
 * Returns the exports that replace those of `node:sqlite`.
 * @param replicator - is not called for a database in memory
 */
export function nodeSqliteExports(real: NodeSqlite, replicator: () => Replicator): object {
  const Real = real.DatabaseSync;
  function DatabaseSync(this: Facade, ...args: unknown[]): object {
    if (new.target === undefined) return Reflect.apply(Real, this, args);
    const isReplicated = args[0] !== ":memory:" && replicator().open(this, args);
    return isReplicated ? this : Reflect.construct(Real, args, new.target);
  }
  Object.defineProperty(DatabaseSync, "name", { value: Real.name });
  const descriptor = { value: DatabaseSync, writable: true, configurable: true };
  DatabaseSync.prototype = facadeOf(Real.prototype);
  Object.defineProperty(DatabaseSync.prototype, "constructor", descriptor);
  const backup = (source: unknown, path: unknown, ...rest: unknown[]): Promise<number> =>
    replicator().backup([source, path, ...rest]);
  const entries = Object.entries(real).map(([name, value]) => {
    if (value === Real) return [name, DatabaseSync];
    return [name, name === "backup" ? backup : value];
  });
  return Object.fromEntries(entries);
}
