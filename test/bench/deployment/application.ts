/**
 * An application with an embedded node. From the moment it is ready, it writes and reads without
 * waiting for responses and without retries.
 * usage: application KIND NORNICD, where NORNICD selects the build of the library
 */

import { randomUUID } from "node:crypto";
import { pathToFileURL } from "node:url";
import { type History, nowMs } from "./history.ts";
import { KINDS } from "./kinds.ts";

const group = process.env.NORNICDB_CLUSTER_REGION_ID ?? "";
/**
 * Every node applies every write, so six nodes in regions do four times the work of three. The
 * longer interval is meant for two cores, and is included in the measured pauses.
 */
const INTERVAL_MS = Number(process.env.BENCH_INTERVAL_MS ?? (group === "" ? 20 : 100));
const WRITES_PER_INTERVAL = 2;
/** The interval while another region is restarted. */
const BACKGROUND_INTERVAL_MS = 10 * INTERVAL_MS;

const [kind, nornicd] = process.argv.slice(2) as [keyof typeof KINDS, string];
const load = (entry: string) =>
  import(new URL(`../../lib/${entry}.js`, pathToFileURL(nornicd)).href);
process.on("disconnect", () => process.exit());

const caller = randomUUID();
const store = await KINDS[kind]({ ...(await load("sqlite")), ...(await load("index")) }, caller);
const history: History = { group, writes: [], failures: [], staleReads: [], tasks: [] };
const inFlight = new Set<Promise<unknown>>();
let acknowledgedKey: string | undefined;
let isClosing = false;

function track(name: string, request: Promise<void>): void {
  const settled = request
    .catch(({ code, message }) => {
      if (!isClosing) history.failures.push(`${name}: ${code} ${message}`);
    })
    .finally(() => inFlight.delete(settled));
  inFlight.add(settled);
}

async function write(): Promise<void> {
  const record: History["writes"][number] = { key: `${caller}-${history.writes.length}` };
  history.writes.push(record);
  await store.add(record.key);
  record.acknowledgedMs = nowMs();
  acknowledgedKey = record.key;
}

async function read(key: string): Promise<void> {
  if (!(await store.has(key))) history.staleReads.push(key);
}

store.node.whileLeader(async ({ signal }) => {
  const task: History["tasks"][number] = { startMs: nowMs() };
  history.tasks.push(task);
  task.abortMs = await new Promise<number>((resolve) =>
    signal.addEventListener("abort", () => resolve(nowMs())),
  );
});
await store.node.ready({ timeoutMs: 120_000 });
let requests: NodeJS.Timeout | undefined;

function sendRequests(): void {
  for (let n = 0; n < WRITES_PER_INTERVAL; n += 1) track("write", write());
  if (acknowledgedKey !== undefined) track("read", read(acknowledgedKey));
}

async function setPace(intervalMs: number): Promise<null> {
  clearInterval(requests);
  requests = setInterval(sendRequests, intervalMs);
  return null;
}
await setPace(INTERVAL_MS);

const commands = {
  role: async (): Promise<string> => (await store.node.health()).role,
  content: store.content,
  foreground: () => setPace(INTERVAL_MS),
  background: () => setPace(BACKGROUND_INTERVAL_MS),
  async stopRequests(): Promise<History> {
    clearInterval(requests);
    await Promise.all(inFlight);
    return history;
  },
  /** What an application does on SIGTERM. */
  async close(): Promise<History> {
    isClosing = true;
    await Promise.all([commands.stopRequests(), store.node.close()]);
    return history;
  },
};
export type Commands = typeof commands;

process.on("message", async (name: keyof Commands) => process.send?.(await commands[name]()));
process.stdout.write(`${JSON.stringify({ event: "listening", http: "" })}\n`);
