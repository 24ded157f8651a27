import { SQLITE_LIMITS } from "../limits.ts";

/** A bounded map whose keys are SQL texts. */
export class StatementCache<T> extends Map<string, T> {
  #chars = 0;

  add(sql: string, value: T): T {
    const { cachedSqlCharsMax, cachedStatementsMax, cacheCharsMax } = SQLITE_LIMITS;
    if (sql.length > cachedSqlCharsMax) return value;
    if (!this.has(sql)) this.#chars += sql.length;
    this.set(sql, value);
    while (this.size > cachedStatementsMax || this.#chars > cacheCharsMax)
      this.delete(this.keys().next().value as string);
    return value;
  }

  override delete(sql: string): boolean {
    if (this.has(sql)) this.#chars -= sql.length;
    return super.delete(sql);
  }

  override clear(): void {
    this.#chars = 0;
    super.clear();
  }
}
