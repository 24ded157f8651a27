import { FLAG_DEFAULTS, type Flag } from "../execution.js";
import { isFlag, isOn } from "../sql/fixed-pragmas.js";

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

  set(name: string, argument: string): void {
    if (name === "query_only") this.isQueryOnly = isOn(argument);
    else if (!isFlag(name)) this.busyMs = Math.min(Number(argument) || 0, BUSY_MS_MAX);
    else if (isOn(argument) === FLAG_DEFAULTS[name]) this.toggled.delete(name);
    else this.toggled.add(name);
  }
}
