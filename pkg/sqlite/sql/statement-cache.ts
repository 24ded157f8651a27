import { SQLITE_LIMITS } from "../limits.js";

/** A bounded map whose keys are SQL texts. */
export class StatementCache<T> extends Map<string, T> {
  add(sql: string, value: T): T {
    if (sql.length > SQLITE_LIMITS.cachedSqlCharsMax) return value;
    if (this.size >= SQLITE_LIMITS.cachedStatementsMax) {
      this.delete(this.keys().next().value as string);
    }
    this.set(sql, value);
    return value;
  }
}
