import type { Handle } from "./handle.ts";

type Body = (this: unknown, ...args: unknown[]) => unknown;

const SAVEPOINT = '"nested transaction"';
const MODES = {
  default: "BEGIN",
  deferred: "BEGIN DEFERRED",
  immediate: "BEGIN IMMEDIATE",
  exclusive: "BEGIN EXCLUSIVE",
};

/** Wraps a function as `transaction()` does. Each variant has the others as properties. */
export function transactionOf(
  handle: Handle,
  database: object,
  run: (sql: string) => void,
  body: Body,
): Body {
  const wrap = (begin: string): Body =>
    function sqliteTransaction(...args) {
      const isNested = handle.isInTransaction;
      run(isNested ? `SAVEPOINT ${SAVEPOINT}` : begin);
      try {
        const result = Reflect.apply(body, this, args);
        if (typeof Object(result).then === "function" && !handle.original.allowsPromises())
          throw new TypeError("Transaction function cannot return a promise");
        run(isNested ? `RELEASE ${SAVEPOINT}` : "COMMIT");
        return result;
      } catch (error) {
        const undo = isNested ? [`ROLLBACK TO ${SAVEPOINT}`, `RELEASE ${SAVEPOINT}`] : ["ROLLBACK"];
        if (handle.isInTransaction) for (const sql of undo) run(sql);
        throw error;
      }
    };
  const variants = Object.entries(MODES).map(
    ([name, begin]) => [name, { value: wrap(begin) }] as const,
  );
  const properties: PropertyDescriptorMap = {
    ...Object.fromEntries(variants),
    database: { value: database, enumerable: true },
  };
  for (const [, { value }] of variants) Object.defineProperties(value, properties);
  return properties.default?.value;
}
