/**
 * Compares this checkout with another one, through their published entry points.
 *
 * - `BENCH_BASELINE`: the other checkout, built
 * - `BENCH_ROUNDS`: the measured rounds (3 with a baseline, otherwise 1)
 * - `BENCH_CASES`: a regular expression that selects cases by name
 */
import path from "node:path";
import { pathToFileURL } from "node:url";
import type * as Library from "../../../pkg/api/index.ts";
import type * as Storage from "../../../pkg/api/storage.ts";
import { median, type Row } from "./report.ts";

export interface Build {
  readonly name: "current" | "baseline";
  readonly api: typeof Library & typeof Storage;
  readonly nornicd: string;
}

export interface Timing {
  readonly ms: number;
  /** Of all processes that take part. */
  readonly cpuMs: number;
}

const BASELINE = process.env.BENCH_BASELINE;
const ROUNDS = Number(process.env.BENCH_ROUNDS ?? (BASELINE ? 3 : 1));

const isSelected = (name: string): boolean => new RegExp(process.env.BENCH_CASES ?? "").test(name);

/** @throws Error if `BENCH_CASES` selects none */
export function selectCases<Case>(cases: Readonly<Record<string, Case>>): Case[] {
  const names = Object.keys(cases);
  if (!names.some(isSelected)) throw new Error(`BENCH_CASES matches none of: ${names.join(", ")}`);
  return names.filter(isSelected).map((name) => cases[name] as Case);
}

async function loadBuild(name: Build["name"], checkout: string): Promise<Build> {
  const built = (file: string): string => path.resolve(checkout, "dist", file);
  const load = (file: string) => import(pathToFileURL(built(file)).href);
  const api = { ...(await load("lib/storage.js")), ...(await load("lib/index.js")) };
  return { name, api, nornicd: built("cmd/nornicd/main.js") };
}

/** Measures the elapsed time, and the CPU time of this process. */
export async function timed<T>(work: () => Promise<T>): Promise<Timing & { result: T }> {
  const cpu = process.cpuUsage();
  const startMs = performance.now();
  const result = await work();
  const { user, system } = process.cpuUsage(cpu);
  return { result, ms: performance.now() - startMs, cpuMs: (user + system) / 1_000 };
}

/**
 * Runs the builds in alternating rounds, and returns a row with the medians of each.
 * @param prepare - called once per build; returns the function that runs one round
 */
export async function compareBuilds(
  name: string,
  operations: number,
  prepare: (build: Build) => Promise<() => Promise<Timing>>,
): Promise<Row[]> {
  const runs = [await prepare(await loadBuild("current", "."))];
  if (BASELINE) runs.push(await prepare(await loadBuild("baseline", BASELINE)));
  const timings = runs.map((): Timing[] => []);
  for (let round = 0; round < ROUNDS; round += 1)
    for (const [at, run] of runs.entries()) timings[at]?.push(await run());
  const [own, old] = timings.map((rounds): Row => {
    const times = rounds.map(({ ms }) => ms);
    const p50Ms = median(times);
    const cpuCores = median(rounds.map(({ cpuMs }) => cpuMs)) / p50Ms;
    const opsPerSecond = (1_000 * operations) / p50Ms;
    return { name, opsPerSecond, p50Ms, p99Ms: Math.max(...times), cpuCores };
  }) as [Row, Row?];
  if (old === undefined) return [own];
  const ratio = own.p50Ms / old.p50Ms;
  const cpuRatio = ((ratio * own.cpuCores) / old.cpuCores).toFixed(2);
  return [
    { ...own, ratio, ratioOf: `the baseline's time, ${cpuRatio} of its CPU time` },
    { ...old, name: `baseline ${name}` },
  ];
}
