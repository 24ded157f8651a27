import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { onTestFinished } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.js";
import type { LogFields, Logger } from "../../pkg/api/index.js";

export type EmbeddedMode = "standalone" | "ha_standby" | "raft";
export type Environment = Readonly<Record<string, string>>;

const NODE_IDS = { standalone: ["a"], ha_standby: ["a", "b"], raft: ["a", "b", "c"] } as const;

/** The environment of each node of a cluster on loopback. Its data is removed after the test. */
export async function clusterEnvironments(
  mode: EmbeddedMode,
  settings: Environment = {},
): Promise<readonly Environment[]> {
  const home = mkdtempSync(path.join(tmpdir(), "embedded-"));
  onTestFinished(() => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
  const ids = NODE_IDS[mode];
  const ports = await freePorts(ids.length);
  const peers = ids.map((id, at) => `${id}:127.0.0.1:${ports[at]}`).join();
  return ids.map((id, at) => ({
    NORNICDB_DATA_DIR: path.join(home, id),
    NORNICDB_CLUSTER_MODE: mode,
    NORNICDB_CLUSTER_NODE_ID: id,
    ...(mode !== "standalone" && { NORNICDB_CLUSTER_BIND_ADDR: `127.0.0.1:${ports[at]}` }),
    ...(mode === "raft" && {
      NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
      NORNICDB_CLUSTER_RAFT_PEERS: peers,
    }),
    ...(mode === "ha_standby" && {
      NORNICDB_CLUSTER_HA_ROLE: at === 0 ? "primary" : "standby",
      NORNICDB_CLUSTER_HA_PEERS: peers,
      NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200",
      NORNICDB_CLUSTER_HA_RECONNECT_INTERVAL: "50ms",
      NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "200ms",
    }),
    ...settings,
  }));
}

export interface LogLine extends LogFields {
  readonly event: string;
  readonly message: string;
}

export function recordingLogger(lines: LogLine[]): Logger {
  const logger: Logger = {
    log: (_level, event, message, fields) => void lines.push({ ...fields, event, message }),
    child: () => logger,
  };
  return logger;
}
