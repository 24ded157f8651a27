import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import type { Figures } from "../support/report.ts";
import { commandOf, PARTS, type Part, SOAK } from "./parts.ts";

/** A file that `saveResults` wrote. */
interface ResultFile {
  readonly node: string;
  readonly cpus: number;
  readonly cpuModel: string;
  readonly variables: Readonly<Record<string, string>>;
  readonly rows: readonly Figures[];
}

export interface Saved {
  readonly machine: string;
  readonly command: string;
  readonly rows: readonly Figures[];
  /** @throws Error if it was not measured, so that no table has a gap */
  figure(row: string, field?: string): number;
}

export type ReadSaved = (name: string) => Saved;

const listed = (variables: Part["variables"]): string =>
  Object.entries(variables)
    .map(([key, value]) => `${key}=${value}`)
    .sort()
    .join(" ");

function readResult(file: string, part: Part): Saved {
  const command = commandOf(part);
  const remedy = `run BENCH_RESULTS=${path.dirname(file)} ${command}`;
  if (!existsSync(file)) throw new Error(`${file} is missing: ${remedy}`);
  const { node, cpus, cpuModel, variables, rows }: ResultFile = JSON.parse(
    readFileSync(file, "utf8"),
  );
  if (part !== SOAK && listed(variables) !== listed(part.variables))
    throw new Error(`${file} was measured with other variables, "${listed(variables)}": ${remedy}`);
  return {
    machine: `${cpuModel}, ${cpus} cores, Node.js ${node.slice(1)}`,
    command,
    rows,
    figure(row, field = "opsPerSecond") {
      const value = rows.find((one) => one.name === row)?.[field];
      if (typeof value === "number") return value;
      throw new Error(`${file} has no ${field} for "${row}": install its peers, and ${remedy}`);
    },
  };
}

/** @throws Error unless all results come from one machine, and from the commands that the page prints */
export function savedIn(folder: string): ReadSaved {
  const results = [...Object.values(PARTS), SOAK].flatMap((part) =>
    part.results.map((name) => ({ name, ...readResult(path.join(folder, `${name}.json`), part) })),
  );
  const machines = [...new Set(results.map(({ machine }) => machine))].map((machine) => {
    const names = results.filter((one) => one.machine === machine).map(({ name }) => name);
    return `${machine} (${names.join(", ")})`;
  });
  if (machines.length > 1)
    throw new Error(
      `The results come from different machines: ${machines.join("; ")}. Measure them all on one.`,
    );
  return (name) => {
    const saved = results.find((one) => one.name === name);
    if (saved === undefined) throw new Error(`No part in parts.ts measures "${name}"`);
    return saved;
  };
}

export const rounded = (value: number, digits = 3): string =>
  value.toLocaleString("en-US", { maximumSignificantDigits: digits });
