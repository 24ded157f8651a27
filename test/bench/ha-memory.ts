/**
 * A `semi_sync` pair beside Redis with `appendfsync always` and `WAIT 1`. Both keep a map in memory,
 * and acknowledge a write when the primary has synced it and the standby has received it.
 */
import { replicatorSubjects } from "./support/members.ts";
import { startRedis } from "./support/redis-pair.ts";
import { printTable, saveResults } from "./support/report.ts";
import { compareInRounds } from "./support/rounds.ts";

const LOADS = [{ width: 1 }, { width: 64 }, { width: 256 }];
const PEER = "Redis";

export async function run(): Promise<void> {
  const ours = replicatorSubjects("StateMachine", 2, PEER, (members, isFirst) => ({
    NORNICDB_CLUSTER_MODE: "ha_standby",
    NORNICDB_CLUSTER_HA_SYNC_MODE: "semi_sync",
    NORNICDB_CLUSTER_HA_ROLE: isFirst ? "primary" : "standby",
    NORNICDB_CLUSTER_HA_PEERS: members,
  }));
  const rows = await compareInRounds(
    [{ name: PEER, start: startRedis, isNative: true }, ...ours],
    LOADS,
  );
  printTable("A semi_sync pair with a map in memory: writes of 256 bytes", rows, [
    "Redis has one TCP client per write in flight; the pair's load runs inside its primary",
    "cores are those of both nodes and the load generator",
  ]);
  saveResults("ha-memory", rows);
}
