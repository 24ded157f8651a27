import type { NativeDatabase } from "../../file/connection.ts";

export type ErrorClass = new (message: string, code: string) => Error;

/** What depends on the application's own copy of better-sqlite3. */
export interface Original {
  readonly errorClass: ErrorClass;
  /** Older versions commit when a transaction function returns a promise, and programs rely on it. */
  allowsPromises(): boolean;
}

export function describeOriginal(Real: typeof NativeDatabase): Original {
  let isAllowed: boolean | undefined;
  return {
    errorClass: Real.SqliteError,
    allowsPromises() {
      isAllowed ??= allowsPromises(Real);
      return isAllowed;
    },
  };
}

function allowsPromises(Real: typeof NativeDatabase): boolean {
  try {
    const probe = new Real(":memory:");
    try {
      void probe.transaction(async () => {})();
      return true;
    } finally {
      probe.close();
    }
  } catch {
    return false;
  }
}
