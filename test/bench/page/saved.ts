import { readFileSync } from "node:fs";
import path from "node:path";
import type { Figures } from "../support/report.js";

/** A file that `saveResults` wrote. */
interface ResultFile {
  readonly node: string;
  readonly cpus: number;
  readonly cpuModel: string;
  readonly variables: Readonly<Record<string, string>>;
  readonly rows: readonly Figures[];
}

export interface Saved extends ResultFile {
  /** @throws Error if it was not measured, so that no table has a gap */
  figure(row: string, field?: string): number;
}

export type ReadSaved = (name: string) => Saved;

export function savedIn(folder: string): ReadSaved {
  return (name) => {
    const file = path.join(folder, `${name}.json`);
    const saved: ResultFile = JSON.parse(readFileSync(file, "utf8"));
    return {
      ...saved,
      figure(row, field = "opsPerSecond") {
        const value = saved.rows.find((one) => one.name === row)?.[field];
        if (typeof value === "number") return value;
        throw new Error(`${file} has no ${field} for "${row}": run that benchmark with its peers`);
      },
    };
  };
}

export const rounded = (value: number, digits = 3): string =>
  value.toLocaleString("en-US", { maximumSignificantDigits: digits });
