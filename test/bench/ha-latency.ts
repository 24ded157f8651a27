import path from "node:path";
import { closedLoop, interleave, SECONDS, withRatios } from "./support/closed-loop.js";
import { openLoop } from "./support/open-loop.js";
import { type Library, openLibrary, openPair, type Pair, standbyLag } from "./support/pair.js";
import { percentile, printTable, saveResults } from "./support/report.js";

/** A write rate per second that leaves every thread mostly idle. */
const BELOW_SATURATION = 2_000;
const ROUNDS = 7;
const LAG_SAMPLE_MS = 10;
const DELAY_METRIC = "nornicdb_ha_append_to_sent_seconds";

/** Measures the latency that asynchronous replication adds to a write. */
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
    printTable("ha_standby, library: latency at the same load below saturation", rows, [
      `async costs ${percent(other?.p50Ms, of?.p50Ms)} at p50, ${percent(other?.p99Ms, of?.p99Ms)} at p99`,
      ...(await lagUnderLoad(pair)),
    ]);
    saveResults("ha-latency", rows);
  } finally {
    await pair.close();
    await standalone.close();
  }
}

/** Samples the standby's lag, as the primary reports it, under a steady write load. */
async function lagUnderLoad({ replicator, write }: Pair): Promise<string[]> {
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
  const lag = `${percentile(lags, 50)} at p50, ${percentile(lags, 99)} at p99, ${lags.at(-1)} at most`;
  return [
    `standby lag in entries at that load: ${lag} (${lags.length} samples)`,
    `append to sent: ${await appendToSent(replicator)}`,
  ];
}

interface HistogramValue {
  readonly metricName?: string;
  readonly labels: { readonly le?: number | string };
  readonly value: number;
}

/** The histogram bucket that contains the p99 of the delay from append to send. */
async function appendToSent(replicator: Pair["replicator"]): Promise<string> {
  const { registry } = (await replicator.metrics()) as { readonly registry: unknown };
  const metrics = registry as { readonly name: string; readonly values: HistogramValue[] }[];
  const values = metrics.find(({ name }) => name === DELAY_METRIC)?.values ?? [];
  const buckets = values.filter(({ metricName }) => metricName?.endsWith("_bucket"));
  const total = Math.max(0, ...buckets.map(({ value }) => value));
  const bound = buckets.find(({ value }) => value >= total * 0.99)?.labels.le;
  return `p99 at most ${typeof bound === "number" ? `${bound * 1000} ms` : bound} of ${total} batches`;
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
      5,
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
