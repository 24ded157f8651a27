import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { onTestFinished } from "vitest";
import {
  type Environment,
  loopbackAddresses,
  nodeEnvironment,
} from "../../cmd/testing/launcher/index.ts";
import type { LogFields, Logger } from "../../pkg/api/index.ts";
import { logTail } from "./node-logs.ts";

export type EmbeddedMode = "standalone" | "ha_standby" | "raft";
export type { Environment };

const NODE_IDS = { standalone: ["a"], ha_standby: ["a", "b"], raft: ["a", "b", "c"] } as const;

/** Shortens the delay between dials. Failure detection keeps its defaults, which tolerate load. */
export const FAST_RECONNECT = {
  NORNICDB_CLUSTER_HA_RECONNECT_INTERVAL: "50ms",
  NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "200ms",
};

/** The threads that `placement.ts` has chosen for the current test file. */
export function placedThreads(): Environment {
  const { NORNICDB_CLUSTER_THREADS } = process.env;
  return NORNICDB_CLUSTER_THREADS === undefined ? {} : { NORNICDB_CLUSTER_THREADS };
}

/** The environment of each node of a loopback cluster. The data is deleted after the test. */
export async function clusterEnvironments(
  mode: EmbeddedMode,
  settings: Environment = {},
): Promise<readonly Environment[]> {
  const home = mkdtempSync(path.join(tmpdir(), "embedded-"));
  onTestFinished(() => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
  const ids = NODE_IDS[mode];
  const addresses = await loopbackAddresses(ids);
  const address = (id: string) => addresses.get(id) as string;
  const topology = { mode, voters: ids, members: ids };
  return ids.map((id) => ({
    ...nodeEnvironment(topology, id, path.join(home, id), address),
    ...(mode === "ha_standby" && FAST_RECONNECT),
    ...placedThreads(),
    ...settings,
  }));
}

/** The same for regions of one node each, which has the name of its region. */
export async function regionEnvironments(
  regions: readonly string[],
  settings: Environment = {},
): Promise<readonly Environment[]> {
  const home = mkdtempSync(path.join(tmpdir(), "embedded-"));
  onTestFinished(() => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
  const addresses = await loopbackAddresses(regions);
  const members = Object.fromEntries(regions.map((id) => [id, [id]]));
  const topology = {
    mode: "multi_region",
    voters: regions,
    members: regions,
    regions: members,
  } as const;
  return regions.map((id) => ({
    ...nodeEnvironment(topology, id, path.join(home, id), (one) => addresses.get(one) as string),
    NORNICDB_CLUSTER_CROSS_REGION_BATCH_TIMEOUT: "20ms",
    ...placedThreads(),
    ...settings,
  }));
}

export interface LogLine extends LogFields {
  readonly event: string;
  readonly message: string;
}

export function recordingLogger(lines: LogLine[], name = "a node in this process"): Logger {
  const append = logTail(name);
  const logger: Logger = {
    log: (level, event, message, fields) => {
      lines.push({ ...fields, event, message });
      if (level !== "debug") append([new Date(), event, message, fields ?? ""]);
    },
    child: () => logger,
  };
  return logger;
}
