/** Derives the nodes, their ports and their settings from the command line. */

import path from "node:path";
import { fileURLToPath } from "node:url";
import {
  type Environment,
  freePorts,
  isFree,
  loopback,
  numberedIds,
  type Topology,
} from "../launcher/index.ts";
import { type CommandLine, type Flags, UsageError } from "./command-line.ts";

type Mode = Topology["mode"];

const NODES_MAX = 9;
/** For a program whose kind of state cannot run active-active. */
export const DEFAULT_PRIMARY_REGION = "eu";
export const WITNESS = "witness";
export const DATA_DIRS: Readonly<Record<Mode, string>> = {
  standalone: "./data/single",
  ha_standby: "./data/pair",
  raft: "./data/cluster",
  multi_region: "./data/regions",
};

export interface PlannedNode {
  readonly id: string;
  readonly region: string | undefined;
  readonly clusterPort: number;
  /** The base URL of the health routes. */
  readonly url: string;
  /** The user's program; empty for `nornicd`. */
  readonly command: readonly string[];
  /** The settings that do not follow from the topology. */
  readonly environment: Environment;
}

export interface Plan {
  readonly topology: Topology;
  readonly dataDir: string;
  /** Each node's command is `nornic-replication run`, which adds the preload itself. */
  readonly isSupervised: boolean;
  /** The nodes that this launcher runs. */
  readonly nodes: readonly PlannedNode[];
}

/** @throws UsageError */
export async function planCluster(line: CommandLine, env: NodeJS.ProcessEnv): Promise<Plan> {
  const { flags } = line;
  const command = commandOf(line);
  const { ids, topology } = layoutOf(modeOf(flags, env), flags);
  if (flags.port !== undefined && command.length === 0)
    throw new UsageError("--port: applies to your own program; for nornicd, use --http-port");
  const { length } = ids;
  const cluster = await portsOf(flags["cluster-port"] ?? "7688", "--cluster-port", length, 1);
  const http = await portsOf(flags["http-port"] ?? "7474", "--http-port", length);
  const own = await portsOf(
    flags.port ?? "8080",
    "--port",
    ids.filter((id) => id !== WITNESS).length,
  );
  // Bolt takes steps of 10 to avoid the cluster ports.
  const bolt = await portsOf(
    flags["bolt-port"] ?? (await unused(ids, 7687, 10)),
    "--bolt-port",
    length,
  );
  const sql = await portsOf(
    flags["sql-port"] ?? (await unused(ids, 5432, 1)),
    "--sql-port",
    length,
  );
  const regions = topology.mode === "multi_region" ? topology.regions : {};
  const nodes = ids.map((id, at): PlannedNode => {
    const isOwn = command.length > 0 && id !== WITNESS;
    const address = loopback(http[at]!);
    const servesBolt =
      id !== WITNESS && (!isOwn || flags["bolt-port"] || env.NORNICDB_BOLT_ENABLED);
    const environment = {
      ...(isOwn
        ? { PORT: `${own[at]}`, NORNICDB_ADMIN_ADDR: address }
        : { NORNICDB_HTTP_ADDR: address }),
      ...(servesBolt && {
        NORNICDB_BOLT_ENABLED: env.NORNICDB_BOLT_ENABLED ?? "true",
        NORNICDB_BOLT_ADDR: loopback(bolt[at]!),
      }),
      ...(id !== WITNESS &&
        (!isOwn || flags["sql-port"] || env.NORNICDB_SQL_ENABLED) && {
          ...(flags["sql-port"] && { NORNICDB_SQL_ENABLED: "true" }),
          NORNICDB_SQL_ADDR: loopback(sql[at]!),
        }),
      ...(flags.join && { NORNICDB_CLUSTER_RAFT_JOIN: cluster.slice(0, -1).map(loopback).join() }),
    };
    return {
      id,
      region: Object.keys(regions).find((region) => regions[region]?.includes(id)),
      clusterPort: cluster[at]!,
      url: `${env.NORNICDB_TLS_CERT_FILE ? "https" : "http"}://${address}`,
      command: isOwn ? command : [],
      environment,
    };
  });
  const dataDir = path.resolve(flags["data-dir"] ?? defaultDataDir(topology.mode, env));
  const isSupervised = flags.run === true;
  return { topology, dataDir, isSupervised, nodes: flags.join ? nodes.slice(-1) : nodes };
}

/** The replacement of a default that an application lists. No path with this prefix is replicated. */
export const outsideListed = (dataDir: string): string => dataDir.replace("data/", ".nornic-");

function defaultDataDir(mode: Mode, env: NodeJS.ProcessEnv): string {
  const isListed = env.NORNICDB_FILES?.split(",").some(
    (one) => one.trim() && !path.relative(one.trim(), DATA_DIRS[mode]).startsWith(".."),
  );
  return isListed ? outsideListed(DATA_DIRS[mode]) : DATA_DIRS[mode];
}

function commandOf({ flags, command }: CommandLine): readonly string[] {
  const { run, instances } = flags;
  if (!run && instances !== undefined) throw new UsageError("--instances: requires --run");
  if (!run) return command;
  if (command.length === 0) throw new UsageError("--run: requires a script, or a command after --");
  const program = fileURLToPath(new URL("./nornic-replication.js", import.meta.url));
  const options = instances === undefined ? [] : ["--instances", instances];
  return [process.execPath, program, "run", ...options, "--", ...command];
}

function modeOf(flags: Flags, env: NodeJS.ProcessEnv): Mode {
  const given = flags.mode ?? (env.NORNICDB_CLUSTER_MODE || "raft");
  const mode = given.trim().toLowerCase().replace("-", "_");
  if (Object.hasOwn(DATA_DIRS, mode)) return mode as Mode;
  const name = flags.mode === undefined ? "NORNICDB_CLUSTER_MODE" : "--mode";
  throw new UsageError(
    `${name}: expected one of ${Object.keys(DATA_DIRS).join(", ")}; got ${given}`,
  );
}

function layoutOf(mode: Mode, flags: Flags): { ids: string[]; topology: Topology } {
  const { nodes, join, "primary-region": primaryRegion } = flags;
  if (primaryRegion !== undefined && mode !== "multi_region")
    throw new UsageError(`--primary-region: requires mode multi_region; got ${mode}`);
  if (join !== undefined) {
    if (mode !== "raft") throw new UsageError(`--join: requires mode raft; got ${mode}`);
    if (nodes !== undefined) throw new UsageError("--join: runs one node; remove --nodes");
    return {
      ids: numberedIds(integer(join, "--join", 2, NODES_MAX)),
      topology: { mode, voters: [] },
    };
  }
  switch (mode) {
    case "standalone":
      if ((nodes ?? "1") !== "1") throw new UsageError("--nodes: mode standalone has one node");
      return { ids: numberedIds(1), topology: { mode } };
    case "raft": {
      const voters = numberedIds(integer(nodes ?? "3", "--nodes", 1, NODES_MAX));
      return { ids: voters, topology: { mode, voters } };
    }
    case "ha_standby": {
      const members = numberedIds(integer(nodes ?? "2", "--nodes", 2, NODES_MAX));
      return { ids: [...members, WITNESS], topology: { mode, members, witness: WITNESS } };
    }
    case "multi_region": {
      const count = integer(nodes ?? "1", "--nodes", 1, NODES_MAX);
      const regions = { eu: numberedIds(count, "eu"), us: numberedIds(count, "us") };
      if (primaryRegion !== undefined && !Object.hasOwn(regions, primaryRegion))
        throw new UsageError(`--primary-region: expected eu or us; got ${primaryRegion}`);
      return {
        ids: [...regions.eu, ...regions.us],
        topology: { mode, regions, primaryRegion },
      };
    }
  }
}

/** Port 0 is resolved here, so that a node keeps its ports when it restarts. */
function portsOf(text: string, name: string, count: number, min = 0): Promise<number[]> {
  const given = text.split(",").map((one) => integer(one, name, min, 65_535));
  if (given.length !== 1 && given.length !== count)
    throw new UsageError(`${name}: expected one port, or one for each of ${count} nodes`);
  const first = given[0]!;
  const ports = Array.from({ length: count }, (_, at) => given[at] ?? (first && first + at));
  return Promise.all(ports.map(async (port) => port || (await freePorts(1))[0]!));
}

/** A list of default ports, with 0 for each that is in use. */
async function unused(ids: readonly string[], first: number, step: number): Promise<string> {
  const wanted = ids.map((_, at) => first + step * at);
  return (await Promise.all(wanted.map(async (port) => ((await isFree(port)) ? port : 0)))).join();
}

function integer(text: string, name: string, min: number, max: number): number {
  const number = /^\d{1,5}$/.test(text) ? Number(text) : Number.NaN;
  if (number >= min && number <= max) return number;
  throw new UsageError(`${name}: expected an integer from ${min} to ${max}; got ${text}`);
}
