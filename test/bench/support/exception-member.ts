/** A node of the benchmark `exceptions`. The one that gets a `Load` as its argument generates it. */
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Position } from "../../../pkg/base/index.ts";

export interface Load {
  readonly records: number;
  readonly seconds: number;
}

export interface Outcome {
  /** The latencies of the commands that threw. */
  readonly pausesMs: number[];
  /** The number of the other writes, and their highest latency. */
  readonly writes: number;
  readonly slowestMs: number;
  readonly problems: readonly string[];
}

type Incident = { id: number; name: string; notes: string[] };
type State = { notes: number; incidents: Map<number, Incident> };

const WRITE_EVERY_MS = 10;
const WRITES_PER_EXCEPTION = 500;
const FILL_BATCH = 10_000;

const library: typeof import("../../../pkg/api/index.ts") = await import(
  resolve("dist/lib/index.js")
);
const definition = library.defineStateMachine({
  initial: (): State => ({ notes: 0, incidents: new Map() }),
  commands: {
    fill({ incidents }, { upTo }: { upTo: number }): void {
      for (let id = incidents.size; id < upTo; id += 1)
        incidents.set(id, { id, name: `incident ${id}`, notes: [] });
    },
    /** An unknown id throws after a partial change. */
    note(state, { id }: { id: number }): void {
      state.notes += 1;
      (state.incidents.get(id) as Incident).notes.push("seen");
    },
    loaded(): void {},
  },
});
const logger = { log() {}, child: () => logger };
const node = await library.openStateMachine(definition, { env: process.env, logger });

/** A rebuild must read a snapshot, as in production. Replaying `fill` would be much faster. */
async function saveWhenLoaded(): Promise<void> {
  for (let after: Position | undefined; ;) {
    try {
      for await (const event of node.watch({ after })) {
        after = event;
        if (event.kind === "command" && event.op === "loaded") break;
      }
      break;
    } catch (error) {
      // The stream ends while the other members start, or while a large fill delays reads.
      if ((error as { code?: string }).code !== "LAGGING") throw error;
    }
  }
  await node.replicator.compact({ timeoutMs: 60_000 });
}

async function generate({ records, seconds }: Load): Promise<Outcome> {
  const writes = (seconds * 1_000) / WRITE_EVERY_MS;
  const problems: string[] = [];
  const latencyOf = async (id: number): Promise<number> => {
    const sentMs = performance.now();
    const code = await node.apply({ op: "note", id }).then(
      () => "OK",
      (error) => error.code,
    );
    if (code !== (id < 0 ? "INVALID" : "OK")) problems.push(`the note on ${id} ended with ${code}`);
    return performance.now() - sentMs;
  };
  const valid: Promise<number>[] = [];
  const throwing: Promise<number>[] = [];
  const startMs = performance.now();
  for (let at = 0; at < writes; at += 1) {
    const earlyMs = startMs + at * WRITE_EVERY_MS - performance.now();
    if (earlyMs > 0) await sleep(earlyMs);
    valid.push(latencyOf(at % records));
    if (at % WRITES_PER_EXCEPTION === WRITES_PER_EXCEPTION / 2) throwing.push(latencyOf(-1));
  }
  const slowestMs = (await Promise.all(valid)).reduce((one, other) => Math.max(one, other));
  const pausesMs = await Promise.all(throwing);
  const notes = await node.read((state) => state.notes);
  if (notes !== writes) problems.push(`the state counts ${notes} notes`);
  return { pausesMs, writes, slowestMs, problems };
}

process.on("disconnect", () => process.exit());
const saved = saveWhenLoaded();
if (process.argv[2] !== undefined) {
  const load: Load = JSON.parse(process.argv[2]);
  await node.ready();
  for (let size = 0; size < load.records; size += FILL_BATCH)
    await node.apply({ op: "fill", upTo: Math.min(size + FILL_BATCH, load.records) });
  await node.apply({ op: "loaded" });
  await saved;
  process.send?.(await generate(load));
}
