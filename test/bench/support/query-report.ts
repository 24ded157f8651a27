import type { Measurement } from "./query-process.ts";
import { GROUPS, type Statement } from "./query-statements.ts";
import type { Figures } from "./report.ts";

export interface EngineResult {
  readonly engine: string;
  readonly measurements: ReadonlyMap<string, Measurement>;
  /** Why the engine's process did not finish. */
  readonly failure: string | undefined;
}

type Field = "firstMs" | "value" | "cpuMs";

const NAME_WIDTH = 28;
const COLUMN_WIDTH = 12;
const EXCERPT_LENGTH = 160;

const excerpt = (text: string): string => text.replace(/\s+/g, " ").slice(0, EXCERPT_LENGTH);

/** Describes the first execution whose result differs from the reference engine's. */
function difference(
  name: string,
  result: EngineResult,
  reference: EngineResult,
): string | undefined {
  const expected = reference.measurements.get(name)?.answers ?? [];
  const answers = result.measurements.get(name)?.answers ?? [];
  const at = answers.findIndex((answer, run) => run < expected.length && answer !== expected[run]);
  if (at < 0) return undefined;
  const [own, other] = [answers, expected].map((all) => excerpt(all[at] ?? ""));
  return `returns [${own}], but ${reference.engine} returns [${other}]`;
}

/** Lists failed statements and processes, and results that differ from the reference engine's. */
export function problemsOf(result: EngineResult, reference: EngineResult): string[] {
  const problems = [...result.measurements.values()].flatMap(({ name, error }) => {
    const problem = error === undefined ? difference(name, result, reference) : excerpt(error);
    return problem === undefined ? [] : [`${result.engine}, ${name}: ${problem}`];
  });
  if (result.failure !== undefined) problems.push(`${result.engine}: ${result.failure}`);
  return problems;
}

function line(name: string, cells: readonly string[]): string {
  return name.padEnd(NAME_WIDTH) + cells.map((cell) => cell.padStart(COLUMN_WIDTH)).join("");
}

function geometricMean(values: readonly number[]): number {
  return Math.exp(values.reduce((sum, value) => sum + Math.log(value), 0) / values.length);
}

/** The geometric means of each group, each statement, and the totals such as the size on disk. */
export function figuresOf(
  { engine, measurements }: EngineResult,
  statements: readonly Statement[],
): Figures[] {
  const groups = GROUPS.map((group) => {
    const own = statements
      .filter((one) => one.group === group)
      .map(({ name }) => measurements.get(name));
    const mean = (field: Field) => geometricMean(own.map((one) => one?.[field] ?? Number.NaN));
    return { name: group, firstMs: mean("firstMs"), value: mean("value"), cpuMs: mean("cpuMs") };
  });
  return [...groups, ...measurements.values()].map(({ name, firstMs, value, cpuMs }) => ({
    name: `${engine}, ${name}`,
    firstMs,
    value,
    cpuMs,
  }));
}

/** Returns the lines of the table. The first engine is the reference for the results. */
export function resultTable(
  results: readonly EngineResult[],
  statements: readonly Statement[],
  field: Field,
): string[] {
  const row = (title: string, names: readonly string[]): string => {
    const cells = results.map((result) => {
      const values = names.map((name) => result.measurements.get(name)?.[field] ?? Number.NaN);
      const mean = geometricMean(values);
      const differs = names.some((name) => difference(name, result, results[0] ?? result));
      if (Number.isNaN(mean)) return "- ";
      return `${Number(mean.toPrecision(3))}${differs ? "*" : " "}`;
    });
    return line(title, cells);
  };
  const header = results.map(({ engine }) => `${engine} `);
  const lines = [line("", header)];
  for (const group of GROUPS) {
    const names = statements.filter((one) => one.group === group).map(({ name }) => name);
    if (names.length === 0) continue;
    lines.push(row(`${group}, geometric mean`, names));
    lines.push(...names.map((name) => row(`  ${name}`, [name])));
  }
  if (field !== "value") return lines;
  const totals = new Set(results.flatMap(({ measurements }) => [...measurements.keys()]));
  for (const { name } of statements) totals.delete(name);
  return [...lines, ...[...totals].map((name) => row(name, [name]))];
}
