import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../../pkg/base/message-of.ts";
import { EXIT } from "../../exit-codes.ts";
import { findNodes, serveControl } from "./control.ts";
import { Display } from "./display.ts";
import { hasPrimaryRegion, isReady, type NodeInfo, probe } from "./node-status.ts";
import { DEFAULT_PRIMARY_REGION, type Plan } from "./plan.ts";
import { Supervisor } from "./supervisor.ts";

const REFRESH_MS = 1_000;
/** For this many refreshes, a node that is not ready counts as starting normally. */
const QUIET_REFRESHES = 15;
/** One Ctrl-C can arrive twice: from the terminal, and forwarded by npm. */
const DUPLICATE_SIGNAL_MS = 1_000;
const PROGRAM_HINT = process.env.NORNICDB_SQLITE_FILE
  ? "a program must open NORNICDB_SQLITE_FILE when it starts, and keep running"
  : "a program must open its node with { env: process.env } and keep running";

/**
 * Starts the nodes, shows their state until a signal arrives, and stops them.
 * @returns the exit code
 */
export async function runCluster(plan: Plan): Promise<number> {
  const { dataDir, nodes, topology } = plan;
  const running = (await findNodes(dataDir)).find(({ id }) => nodes.some((one) => one.id === id));
  if (running !== undefined)
    throw new Error(
      `a launcher already runs ${running.id} in ${dataDir}; stop it, or use --data-dir`,
    );
  const display = new Display();
  const supervisor = new Supervisor(plan, (line) => display.print(line));
  const stopControl = await serveControl(dataDir, supervisor);
  const stop = stopSignal(() => void supervisor.close("SIGKILL"));
  const count = `${nodes.length} ${nodes.length === 1 ? "node" : "nodes"}`;
  display.print(`${count} in mode ${topology.mode}; data in ${dataDir}; Ctrl-C stops all`);
  const file = process.env.NORNICDB_SQLITE_FILE;
  if (file) display.print(`this is a trial: ${file} stays as it is, and lacks the nodes' writes`);
  supervisor.writeSettings();
  display.print(`the settings of each node are in ${join(dataDir, "NODE.env")}`);
  let hasFailed = false;
  try {
    await Promise.race([supervisor.startAll(), once(stop, "abort")]);
    await watch(supervisor, display, stop);
  } catch (error) {
    hasFailed = true;
    display.print(messageOf(error));
  }
  stopControl();
  display.removeTable();
  await supervisor.close("SIGTERM");
  display.print(hasFailed ? "the cluster could not start" : "all nodes are stopped");
  return hasFailed ? EXIT.failed : EXIT.ok;
}

/** Aborts at the first signal. A later signal, or a crash of the launcher, calls `kill`. */
function stopSignal(kill: () => void): AbortSignal {
  const stop = new AbortController();
  let firstMs: number | undefined;
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
    process.on(signal, () => {
      firstMs ??= performance.now();
      stop.abort();
      if (performance.now() - firstMs > DUPLICATE_SIGNAL_MS) kill();
    });
  }
  process.on("exit", kill);
  return stop.signal;
}

/** Shows the nodes until a stop is requested or all have crashed. */
async function watch(supervisor: Supervisor, display: Display, stop: AbortSignal): Promise<void> {
  if (stop.aborted) return;
  for (const line of addressLines(supervisor.list())) display.print(line);
  const silent = new Set(supervisor.list().flatMap(({ id, port }) => (port ? [id] : [])));
  let wasReady = false;
  let hasResponded = false;
  for (let refresh = 0; !stop.aborted; refresh += 1) {
    const nodes = await Promise.all(supervisor.list().map(probe));
    if (stop.aborted) return;
    for (const { id, health, exit } of nodes) {
      if (health !== undefined) silent.delete(id);
      if (!silent.has(id)) continue;
      if (exit !== undefined && supervisor.hasCrashed(id))
        throw new Error(
          `${id} exited before it was listening (${exit}); see its output above, and note that ${PROGRAM_HINT}`,
        );
      if (refresh === QUIET_REFRESHES) display.print(`${id} has no node yet; ${PROGRAM_HINT}`);
    }
    const [first] = nodes;
    if (first?.health?.role !== undefined && !hasResponded) {
      hasResponded = true;
      if (hasPrimaryRegion(nodes)) {
        const primary = process.env.NORNICDB_CLUSTER_PRIMARY_REGION || DEFAULT_PRIMARY_REGION;
        supervisor.writeSettings({ NORNICDB_CLUSTER_PRIMARY_REGION: primary });
      }
      if (await hasConsole(first.url)) display.print(`Console: ${first.url}/`);
    }
    display.update(nodes, !wasReady && refresh < QUIET_REFRESHES);
    if (!wasReady && nodes.every(isReady)) {
      wasReady = true;
      display.print("the cluster is ready");
    }
    if (nodes.every(({ id, exit }) => exit !== undefined && supervisor.hasCrashed(id))) return;
    await sleep(REFRESH_MS, undefined, { signal: stop }).catch(() => {});
  }
}

/** A terminal has the addresses in its table. */
function addressLines(nodes: readonly NodeInfo[]): string[] {
  if (process.stdout.isTTY) return [];
  return nodes.flatMap(({ id, url, port, pid, bolt, sql }) =>
    [port && `PORT=${port}`, url, `process ${pid}`, bolt, sql].flatMap((text) =>
      text ? [`${id} ${text}`] : [],
    ),
  );
}

/** The environment or a configuration file can switch the console off. */
async function hasConsole(url: string): Promise<boolean> {
  const response = await fetch(`${url}/console/app.js`, { method: "HEAD" }).catch(() => undefined);
  return response?.ok === true;
}
