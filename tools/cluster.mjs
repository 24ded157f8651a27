// `npm run cluster`: runs a cluster on loopback until Ctrl-C, with one data directory per node.
// usage: cluster [--mode raft|ha_standby|multi_region] [--nodes N] [--join N] [--http-port P[,P…]] [--bolt-port P[,P…]] [--sql-port P[,P…]] [--cluster-port P[,P…]] [--data-dir FOLDER]
// A single port starts a consecutive range; a list gives one port per node. `ha_standby` is a pair
// and a witness. `multi_region` is two regions of `--nodes` nodes each, one by default.
// `--join N` runs only node N, which joins the running Raft cluster of the nodes before it.
import { mkdirSync, openSync, readFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { isFree, LocalCluster, loopback, numberedIds } from "../dist/lib/own-launcher.js";

const NODES_MAX = 9;
const REFRESH_MS = 1_000;
/** A node that has not shut down after this time is killed. */
const STOP_MS_MAX = 12_000;
/** One Ctrl-C can arrive twice: from the terminal, and forwarded by npm. */
const DUPLICATE_SIGNAL_MS = 1_000;

/** For each mode, the defaults of `--nodes` and `--data-dir`, and its node ids and topology. */
const MODES = {
  raft: {
    nodes: "3",
    dataDir: "./data/cluster",
    plan: (count) => ({ ids: numberedIds(count), voters: numberedIds(count) }),
  },
  ha_standby: {
    nodes: "2",
    dataDir: "./data/pair",
    plan: () => ({ ids: ["n1", "n2", "witness"], members: ["n1", "n2"], witness: "witness" }),
  },
  multi_region: {
    nodes: "1",
    dataDir: "./data/regions",
    plan: (count) => {
      const regions = { eu: numberedIds(count, "eu"), us: numberedIds(count, "us") };
      return { ids: [...regions.eu, ...regions.us], regions };
    },
  },
};

/**
 * Starts the nodes, shows their state until a signal arrives, and stops them.
 * @param nornicd - the built program
 * @returns the exit code
 */
export async function runCluster(nornicd, args) {
  const options = readOptions(args);
  if (options === undefined) return 64;
  const { ids, started, joins, topology, dataDir, clusterPorts, httpPorts } = options;
  const boltPorts = options.boltPorts ?? (await defaultPorts(ids, 7687, 10));
  const sqlPorts = options.sqlPorts ?? (await defaultPorts(ids, 5432, 1));
  const cluster = new LocalCluster({
    topology,
    addresses: new Map(ids.map((id, at) => [id, loopback(clusterPorts[at])])),
    directory: dataDir,
    environment: (id) => ({
      NORNICDB_HTTP_ADDR: loopback(httpPorts[ids.indexOf(id)]),
      NORNICDB_BOLT_ENABLED: process.env.NORNICDB_BOLT_ENABLED ?? "true",
      NORNICDB_BOLT_ADDR: loopback(boltPorts[ids.indexOf(id)]),
      NORNICDB_SQL_ADDR: loopback(sqlPorts[ids.indexOf(id)]),
      ...(options.sqlPorts && { NORNICDB_SQL_ENABLED: "true" }),
      ...(joins && {
        NORNICDB_CLUSTER_RAFT_JOIN: clusterPorts
          .slice(0, -1)
          .map((port) => loopback(port))
          .join(),
      }),
    }),
    process: { program: nornicd },
  });
  const stopRequested = onceSignalled(cluster);
  let failed = false;
  try {
    const starting = Promise.all(started.map((id) => startNode(cluster, id)));
    const nodes = await Promise.race([starting, stopRequested]);
    if (nodes !== undefined) {
      print(
        `${nodes.length} ${nodes.length === 1 ? "node" : "nodes"}; logs and data in ${dataDir}; Ctrl-C stops all`,
      );
      for (const { id, http, bolt, sql, pid } of nodes) {
        print(`${id} ${http}\n${id} process ${pid}`);
        for (const url of [bolt, sql]) if (url) print(`${id} ${url}`);
      }
      const consoleLine = await consoleLineOf(nodes[0]);
      process.stdout.write(consoleLine);
      await watch(nodes, stopRequested, consoleLine);
    }
  } catch (error) {
    failed = true;
    print(error.message);
  }
  const deadline = setTimeout(() => cluster.close(), STOP_MS_MAX);
  await cluster.stopAll("SIGTERM");
  clearTimeout(deadline);
  print(failed ? "the cluster could not start" : "all nodes are stopped");
  return failed ? 1 : 0;
}

const print = (text) => process.stdout.write(`${text}\n`);

/** Empty if the console is switched off, which the environment or a configuration file can do. */
async function consoleLineOf({ http }) {
  const response = await fetch(`${http}/console/app.js`, { method: "HEAD" }).catch(() => undefined);
  return response?.ok ? `Console: ${http}/\n` : "";
}

function readOptions(args) {
  try {
    const { values } = parseArgs({
      args,
      options: {
        mode: { type: "string", default: "raft" },
        nodes: { type: "string" },
        join: { type: "string" },
        "http-port": { type: "string", default: "7474" },
        "bolt-port": { type: "string" },
        "sql-port": { type: "string" },
        "cluster-port": { type: "string", default: "7688" },
        "data-dir": { type: "string" },
      },
    });
    const { mode, "bolt-port": boltPort, "sql-port": sqlPort } = values;
    if (!Object.hasOwn(MODES, mode)) {
      throw new Error(`--mode: expected one of ${Object.keys(MODES).join(", ")}; got ${mode}`);
    }
    const { nodes, dataDir, plan } = MODES[mode];
    const joins = values.join !== undefined;
    const { ids, ...topology } = joins
      ? joinPlan(values)
      : plan(integer(values.nodes ?? nodes, "--nodes", 1, NODES_MAX));
    return {
      ids,
      joins,
      started: joins ? ids.slice(-1) : ids,
      topology: { mode, bootstrap: "once", ...topology },
      httpPorts: ports(values["http-port"], "--http-port", ids.length, 0),
      boltPorts: boltPort && ports(boltPort, "--bolt-port", ids.length, 0),
      sqlPorts: sqlPort && ports(sqlPort, "--sql-port", ids.length, 0),
      clusterPorts: ports(values["cluster-port"], "--cluster-port", ids.length, 1),
      dataDir: path.resolve(values["data-dir"] ?? dataDir),
    };
  } catch (error) {
    process.stderr.write(`${error.message}\n`);
    return undefined;
  }
}

function joinPlan({ mode, nodes, join }) {
  if (mode !== "raft") throw new Error(`--join: requires mode raft; got ${mode}`);
  if (nodes !== undefined) throw new Error("--join: runs one node; remove --nodes");
  return { ids: numberedIds(integer(join, "--join", 2, NODES_MAX)), voters: [] };
}

function ports(text, name, count, min) {
  const given = text.split(",").map((one) => integer(one, name, min, 65_535));
  if (given.length === count) return given;
  if (given.length > 1)
    throw new Error(`${name}: expected one port, or one for each of ${count} nodes`);
  const [first] = given;
  return Array.from({ length: count }, (_, at) => (first === 0 ? 0 : first + at));
}

function integer(text, name, min, max) {
  const number = /^\d{1,5}$/.test(text) ? Number(text) : Number.NaN;
  if (number >= min && number <= max) return number;
  throw new Error(`${name}: expected an integer from ${min} to ${max}; got ${text}`);
}

/** Bolt takes steps of 10 to avoid the cluster ports. A port in use becomes 0, any free one. */
function defaultPorts(ids, first, step) {
  const wanted = ids.map((_, at) => first + step * at);
  return Promise.all(wanted.map(async (port) => ((await isFree(port)) ? port : 0)));
}

/** @throws Error with the end of the log if the node exits first */
async function startNode(cluster, id) {
  mkdirSync(cluster.folder(id), { recursive: true });
  const logFile = path.join(cluster.folder(id), "nornicd.log");
  const server = await cluster.launch(id, { stderr: openSync(logFile, "a") }).catch(() => {
    const tail = readFileSync(logFile, "utf8").trimEnd().split("\n").slice(-5).join("\n");
    throw new Error(`${id} exited before it was listening; ${logFile} ends with:\n${tail}`);
  });
  const { http, bolt, sql } = server.listening;
  const node = { id, http, bolt, sql, pid: server.process.pid, exit: undefined, shown: "" };
  void server.exited.then(({ code, signal }) => {
    node.exit = signal ?? `exit ${code}`;
  });
  return node;
}

/** Resolves at the first signal. A later signal kills all nodes. */
function onceSignalled(cluster) {
  return new Promise((resolve) => {
    let firstMs;
    for (const signal of ["SIGINT", "SIGTERM"]) {
      process.on(signal, () => {
        firstMs ??= performance.now();
        resolve(undefined);
        if (performance.now() - firstMs > DUPLICATE_SIGNAL_MS) void cluster.close();
      });
    }
  });
}

/** Shows the nodes until a stop is requested or all have exited. */
async function watch(nodes, stopRequested, consoleLine) {
  let stopping = false;
  const stopped = stopRequested.then(() => {
    stopping = true;
  });
  while (!stopping && nodes.some(({ exit }) => exit === undefined)) {
    const rows = await Promise.all(nodes.map(rowOf));
    if (stopping) break;
    if (process.stdout.isTTY) drawTable(rows, consoleLine);
    else printChanges(nodes, rows);
    await Promise.race([stopped, sleep(REFRESH_MS)]);
  }
}

const HEAD = [
  "node",
  "http",
  "bolt",
  "sql",
  "pid",
  "role",
  "term",
  "commit",
  "applied",
  "lag",
  "state",
];
const UNKNOWN = ["-", "-", "-", "-", "-"];

async function rowOf({ id, http, bolt, sql, pid, exit }) {
  const row = (...cells) => [id, http, bolt ?? "-", sql ?? "-", ...cells].map(String);
  if (exit !== undefined) return row("-", ...UNKNOWN, `down (${exit})`);
  try {
    const signal = AbortSignal.timeout(REFRESH_MS);
    const { replication } = await (await fetch(`${http}/health`, { signal })).json();
    if (replication === undefined) return row(pid, ...UNKNOWN, "ready");
    const { role, term, commit_index, applied_index, lag_entries, state, reason } = replication;
    const progress = [commit_index, applied_index, lag_entries];
    return row(pid, role, term, ...progress, reason ? `${state}: ${reason}` : state);
  } catch {
    return row(pid, ...UNKNOWN, "does not respond");
  }
}

function drawTable(rows, consoleLine) {
  const sqlAt = HEAD.indexOf("sql");
  const hasSql = rows.some((row) => row[sqlAt] !== "-");
  const all = [HEAD, ...rows].map((row) => (hasSql ? row : row.toSpliced(sqlAt, 1)));
  const widths = all[0].map((_, at) => Math.max(...all.map((row) => row[at].length)));
  const lines = all.map((row) => row.map((cell, at) => cell.padEnd(widths[at])).join("  "));
  const clear = "\x1b[H\x1b[J";
  process.stdout.write(`${clear}${lines.join("\n")}\n\n${consoleLine}Ctrl-C stops all\n`);
}

/** Without a terminal, prints a line whenever the role, term or state of a node changes. */
function printChanges(nodes, rows) {
  for (const [at, row] of rows.entries()) {
    const [id, , , , , role, term, , , , state] = row;
    const now = `${id} ${role} term ${term} ${state}`;
    if (now === nodes[at].shown) continue;
    nodes[at].shown = now;
    print(now);
  }
}
