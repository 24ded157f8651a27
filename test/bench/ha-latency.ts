import path from "node:path";
import { closedLoop, interleave, SECONDS, withRatios } from "./support/closed-loop.ts";
import { openLoop } from "./support/open-loop.ts";
import { type Library, openLibrary, openPair, type Pair, standbyLag } from "./support/pair.ts";
import { type Figures, percentile, printTable, saveResults } from "./support/report.ts";

/** A write rate per second that leaves every thread mostly idle. */
const BELOW_SATURATION = Number(process.env.BENCH_RATE ?? 2_000);
const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 7);
const LAG_SAMPLE_MS = 10;
const DELAY_METRIC = "nornicdb_ha_append_to_sent_seconds";

/** Measures the latency that asynchronous replication adds, its sending delay and its lag. */
export async function benchLatency(directory: string): Promise<void> {
  const standalone = await openLibrary({ NORNICDB_DATA_DIR: path.join(directory, "alone") });
  const pair = await openPair(path.join(directory, "async"), {
    NORNICDB_CLUSTER_HA_SYNC_MODE: "async",
  });
  try {
    const steady = ({ write }: Library) => openLoop(BELOW_SATURATION, write);
    const base = `standalone, ${BELOW_SATURATION} writes/s`;
    const rows = await interleave(
      [
        { name: base, run: () => steady(standalone) },
        { name: `async pair, ${BELOW_SATURATION} writes/s`, run: () => steady(pair) },
      ],
      ROUNDS,
    );
    const [of, other] = rows.map(({ p50Ms, p99Ms }) => ({ p50Ms, p99Ms }));
    const percent = (a = 0, b = 1) => `${((a / b - 1) * 100).toFixed(1)} %`;
    const lag = await lagUnderLoad(pair);
    const sending = await appendToSent(pair.replicator);
    printTable("ha_standby, library: latency at the same load below saturation", rows, [
      `async costs ${percent(other?.p50Ms, of?.p50Ms)} at p50, ${percent(other?.p99Ms, of?.p99Ms)} at p99`,
      `standby lag in entries at that load: ${lag.p50} at p50, ${lag.p99} at p99, ${lag.max} at most`,
      `append to sent: at most ${sending.p50Ms} ms at p50 and ${sending.p99Ms} ms at p99, of ${sending.batches} batches`,
    ]);
    saveResults("ha-latency", [...rows, lag, sending]);
  } finally {
    await pair.close();
    await standalone.close();
  }
}

/** Samples the standby's lag, as the primary reports it, under a steady write load. */
async function lagUnderLoad({ replicator, write }: Pair): Promise<Figures> {
  const lags: number[] = [];
  let over = false;
  const sample = async () => {
    while (!over) {
      lags.push((await standbyLag(replicator)) ?? Number.POSITIVE_INFINITY);
      await new Promise((resolve) => setTimeout(resolve, LAG_SAMPLE_MS));
    }
  };
  const sampling = sample();
  await openLoop(BELOW_SATURATION, write);
  over = true;
  await sampling;
  lags.sort((a, b) => a - b);
  return { name: "lag", p50: percentile(lags, 50), p99: percentile(lags, 99), max: lags.at(-1) };
}

interface HistogramValue {
  readonly metricName?: string;
  readonly labels: { readonly le?: number | string };
  readonly value: number;
}

/** The delay from append to send: the upper bounds of the buckets that contain p50 and p99. */
async function appendToSent(replicator: Pair["replicator"]): Promise<Figures> {
  const { registry } = (await replicator.metrics()) as { readonly registry: unknown };
  const metrics = registry as { readonly name: string; readonly values: HistogramValue[] }[];
  const values = metrics.find(({ name }) => name === DELAY_METRIC)?.values ?? [];
  const buckets = values.filter(({ metricName }) => metricName?.endsWith("_bucket"));
  const total = Math.max(0, ...buckets.map(({ value }) => value));
  const boundMs = (share: number): number =>
    1_000 * Number(buckets.find(({ value }) => value >= total * share)?.labels.le);
  return { name: "sending delay", p50Ms: boundMs(0.5), p99Ms: boundMs(0.99), batches: total };
}

const EVERY_SECOND = "1s";
const EVERY_DAY = "24h";

/** Measures the cost of periodic replica verification in write throughput. */
export async function benchVerification(directory: string): Promise<void> {
  const open = (name: string, interval: string) =>
    openPair(path.join(directory, name), { NORNICDB_CLUSTER_VERIFY_INTERVAL: interval });
  const off = await open("unverified", EVERY_DAY);
  const on = await open("verified", EVERY_SECOND);
  try {
    const base = "semi_sync, 64 in flight, no verification";
    const rows = await interleave(
      [
        { name: base, run: () => closedLoop(64, off.write) },
        {
          name: "semi_sync, 64 in flight, verified every second",
          run: () => closedLoop(64, on.write),
        },
      ],
      ROUNDS,
    );
    const rated = withRatios(rows, ({ name }) => (name === base ? undefined : base));
    printTable("ha_standby, library as primary: replica verification", rated, [
      `each case runs for ${SECONDS} s; the default verification interval is 30 s`,
    ]);
    saveResults("ha-verification", rated);
  } finally {
    await off.close();
    await on.close();
  }
}
