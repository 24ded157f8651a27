import { FLAG_DEFAULTS, type Flag } from "../format/execution.ts";
import { type StatementInfo, statementsOf } from "../sql/classify.ts";
import { isConnectionPragma, isFlag, isOn, WRITER_PRAGMAS } from "../sql/fixed-pragmas.ts";
import { withShadows } from "../sql/shadow-tables.ts";

/** A longer timer would overflow. */
const BUSY_MS_MAX = 2 ** 30;

/** The pragmas that each connection sets for itself. */
export class ConnectionPragmas {
  readonly toggled = new Set<Flag>();
  isQueryOnly = false;
  busyMs: number;

  constructor(busyMs: number) {
    this.busyMs = busyMs;
  }

  get(name: string): number {
    if (isFlag(name)) return Number(FLAG_DEFAULTS[name] !== this.toggled.has(name));
    return name === "query_only" ? Number(this.isQueryOnly) : Math.round(this.busyMs);
  }

  /** Makes tables such as `pragma_foreign_keys` show these values, wherever the query runs. */
  showIn(info: StatementInfo): StatementInfo {
    if (!/pragma_/i.test(info.sql)) return info;
    const [tokens = []] = statementsOf(info.sql);
    const shadows = new Map<string, string>();
    for (const token of tokens) {
      const name = /^pragma_(.+)/.exec(token.name)?.[1] ?? "";
      const value = isConnectionPragma(name) ? this.get(name) : WRITER_PRAGMAS.get(name);
      const column = name === "busy_timeout" ? "timeout" : name;
      if (value !== undefined) shadows.set(token.name, `SELECT ${value} AS ${column}`);
    }
    return withShadows(info, tokens, shadows);
  }

  set(name: string, argument: string): void {
    if (name === "query_only") this.isQueryOnly = isOn(argument);
    else if (!isFlag(name)) this.busyMs = Math.min(Number(argument) || 0, BUSY_MS_MAX);
    else if (isOn(argument) === FLAG_DEFAULTS[name]) this.toggled.delete(name);
    else this.toggled.add(name);
  }
}
