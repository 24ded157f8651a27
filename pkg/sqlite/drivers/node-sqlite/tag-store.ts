import type { Methods } from "./facade.ts";
import type { NodeStatement } from "./statement.ts";

export interface TagStoreDeps {
  readonly db: object;
  /** A store of the original, which validates arguments. */
  readonly real: Methods;
  checkOpen(): void;
  prepare(sql: string): NodeStatement;
}

/** Returns the `SQLTagStore` of `createTagStore()`: a cache of statements, by their template. */
export function tagStoreOf({ db, real, checkOpen, prepare }: TagStoreDeps): object {
  const capacity = Number(real.capacity);
  /** The least recently used one first. */
  const statements = new Map<string, NodeStatement>();
  const tag =
    (method: "get" | "all" | "iterate" | "run"): Methods[string] =>
    (strings, ...values) => {
      if (!Array.isArray(strings)) return real[method]?.(strings);
      checkOpen();
      const sql = strings.join("?");
      const cached = statements.get(sql);
      const statement = cached?.isOpen ? cached : prepare(sql);
      statements.delete(sql);
      statements.set(sql, statement);
      if (statements.size > capacity) statements.delete(statements.keys().next().value as string);
      // The original reports a parameter that is no placeholder, if its version does.
      if (statement.query.plan.parameters.names.length !== values.length) real.get?.(["SELECT ?"]);
      // An object as the first value would otherwise give named parameters.
      return statement[method](...(Object(values[0]) === values[0] ? [{}] : []), ...values);
    };
  return {
    get: tag("get"),
    all: tag("all"),
    iterate: tag("iterate"),
    run: tag("run"),
    clear: () => statements.clear(),
    capacity,
    db,
    get size() {
      return statements.size;
    },
  };
}
