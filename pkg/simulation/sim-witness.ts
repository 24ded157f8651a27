import { type NodeId, parseNodeId } from "../base/index.ts";
import { LeaseRegister, witnessHandler } from "../replication/arbiter/index.ts";
import { noMetrics, silentLogger } from "../runtime/index.ts";
import { createTransport } from "../transport/index.ts";
import { SimMachine } from "./sim-machine.ts";

const PORT = 7688;

/**
 * A simulated witness: the lease arbiter of a primary/standby pair. It runs on its own host,
 * without authentication unless it is given a secret.
 */
export class SimWitness extends SimMachine {
  async start(secret?: Uint8Array): Promise<void> {
    const ports = { ...this.spawn(), metrics: noMetrics };
    const register = await LeaseRegister.open({
      directory: "/leases",
      onFailed: (error) => {
        throw error;
      },
      ...ports,
    });
    const transport = createTransport({
      nodeId: parseNodeId(this.name) as NodeId,
      clusterId: "witness",
      everyCluster: true,
      listen: { host: this.name, port: PORT },
      ...(secret === undefined ? { insecure: true } : { secret }),
      logger: silentLogger,
      ...ports,
    });
    await transport.listen(witnessHandler(register));
  }
}
