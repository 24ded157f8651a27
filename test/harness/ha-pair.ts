import {
  type Environment,
  LocalCluster,
  loopbackAddresses,
} from "../../cmd/testing/launcher/index.ts";
import { healthOf, httpRequest } from "./http-request.ts";
import { NORNICD, type Nornicd, spawnNode } from "./nornicd.ts";
import { until } from "./until.ts";

export interface PairOptions {
  /** Starts a witness process, `w`, as the arbiter. */
  readonly witness?: boolean;
  /** Configures the peer by id and address instead of by address only. */
  readonly named?: boolean;
  /** Applies to both data nodes. */
  readonly environment?: Environment;
  /** Settings per process, including the witness. */
  readonly more?: (id: string) => Environment;
}

/** The shortest timeouts that are stable on a loaded machine with two cores. */
const TIMING = {
  NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200",
  NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "2s",
  NORNICDB_CLUSTER_HA_LEASE_TTL: "1500ms",
  NORNICDB_CLUSTER_HA_RECONNECT_INTERVAL: "50ms",
  NORNICDB_CLUSTER_HA_MAX_RECONNECT_BACKOFF: "200ms",
};

// biome-ignore lint/suspicious/noExplicitAny: tests inspect responses field by field
type Health = any;

/** An `ha_standby` pair of nodes `a` and `b`, with an optional witness. */
export class HaPair extends LocalCluster {
  static async make(directory: string, options: PairOptions = {}): Promise<HaPair> {
    const witness = options.witness === true ? "w" : undefined;
    const pair = new HaPair({
      topology: { mode: "ha_standby", members: ["a", "b"], witness, isAnonymous: !options.named },
      addresses: await loopbackAddresses(["a", "b", "w"]),
      directory,
      environment: (id) => ({
        ...(id !== witness && { ...TIMING, ...options.environment }),
        ...options.more?.(id),
      }),
      process: { program: NORNICD },
      spawn: spawnNode,
    });
    if (witness !== undefined) await pair.launch(witness);
    return pair;
  }

  start(id: string, role: string): Promise<Nornicd> {
    return this.launch(id, { environment: { NORNICDB_CLUSTER_HA_ROLE: role } });
  }

  /** Starts `a` as primary and `b` as standby, and waits until `b` is in sync. */
  async startBoth(): Promise<void> {
    await Promise.all([this.launch("a"), this.launch("b")]);
    await this.streams("b");
  }

  async health(id: string): Promise<Health> {
    return healthOf(this.node(id).url);
  }

  /** Waits until the standby has the primary's whole log on its disk, which only the primary knows. */
  replicates(primary: string): Promise<true> {
    return until(`the log of ${primary} is replicated`, async () => {
      return (await this.health(primary)).peers[0]?.lag === 0;
    });
  }

  /** Waits until the standby is in sync, and has applied the entries that it knows of. */
  streams(id: string): Promise<Health> {
    return until(`${id} is streaming`, async () => {
      const health = await this.health(id);
      return health.stage === "streaming" && health.in_sync && health.lag_entries === 0 && health;
    });
  }

  leads(id: string): Promise<true> {
    return until(`${id} is primary`, () => this.isOk(id, "/primary"));
  }

  write(id: string, node: string) {
    return httpRequest(`${this.node(id).url}/nodes/${node}`, "PUT", { labels: ["X"] });
  }

  async has(id: string, node: string, consistency = "ONE"): Promise<boolean> {
    const url = `${this.node(id).url}/nodes/${node}?consistency=${consistency}`;
    return (await httpRequest(url)).status === 200;
  }
}
