import { type NodeId, parseNodeId } from "../base/index.js";
import { LeaseRegister, witnessHandler } from "../replication/arbiter/index.js";
import { noMetrics, silentLogger } from "../runtime/index.js";
import { createTransport } from "../transport/index.js";
import type { SeededRandom } from "./seeded-random.js";
import { SimDisk } from "./sim-disk.js";
import type { SimNetwork } from "./sim-network.js";
import type { VirtualTime } from "./virtual-time.js";

const PORT = 7688;

interface SimContext {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly network: SimNetwork;
}

/**
 * A simulated witness: the lease arbiter of a primary/standby pair. It runs on its own host,
 * without authentication unless it is given a secret.
 */
export class SimWitness {
  readonly #name: string;
  readonly #context: SimContext;

  constructor(name: string, world: SimContext) {
    this.#name = name;
    this.#context = world;
  }

  async start(secret?: Uint8Array): Promise<void> {
    const { time, random, network } = this.#context;
    const ports = { clock: time, timers: time, metrics: noMetrics };
    const register = await LeaseRegister.open({
      directory: "/leases",
      fileSystem: new SimDisk({ time, random: random.fork("witness") }),
      onFailed: (error) => {
        throw error;
      },
      ...ports,
    });
    const transport = createTransport({
      nodeId: parseNodeId(this.#name) as NodeId,
      clusterId: "witness",
      everyCluster: true,
      listen: { host: this.#name, port: PORT },
      ...(secret === undefined ? { insecure: true } : { secret }),
      network: network.host(this.#name),
      random: random.fork("witness-links"),
      logger: silentLogger,
      ...ports,
    });
    await transport.listen(witnessHandler(register));
  }
}
