import { type NodeId, parseNodeId } from "../../../pkg/base/index.ts";
import {
  LeaseRegister,
  openArbiter,
  witnessHandler,
} from "../../../pkg/replication/arbiter/index.ts";
import type { Arbiter } from "../../../pkg/replication/ports/index.ts";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import { type ClusterTransport, createTransport } from "../../../pkg/transport/index.ts";
import type { ArbiterUnderTest } from "../../contract/arbiter-contract.ts";
import {
  type NodeTime,
  type SeededRandom,
  SimDisk,
  SimNetwork,
  seededRandom,
  VirtualTime,
} from "../../support/index.ts";

const LIMIT = { ticksMax: 400_000 };
const HOST = "w";
const PORT = 7688;
const SECRET = new TextEncoder().encode("a secret of the whole cluster");

/**
 * A witness and its client nodes on a simulated network and disk. `kill` simulates a power failure.
 */
export class WitnessSimulation implements ArbiterUnderTest {
  readonly ttlMs = 3_000;
  readonly time = new VirtualTime();
  readonly disk: SimDisk;
  readonly network: SimNetwork;
  readonly failures: string[] = [];
  register: LeaseRegister | undefined;
  readonly random: SeededRandom;
  readonly #clients = new Map<string, Arbiter>();
  readonly #nodes: ClusterTransport[] = [];
  #clock: NodeTime | undefined;

  constructor(seed: number) {
    this.random = seededRandom(seed);
    this.disk = new SimDisk({ time: this.time, random: this.random });
    this.network = new SimNetwork({ time: this.time, random: this.random });
  }

  static async open(seed = 11): Promise<WitnessSimulation> {
    const simulation = new WitnessSimulation(seed);
    await simulation.start();
    return simulation;
  }

  async start(): Promise<void> {
    const clock = this.time.clock();
    this.#clock = clock;
    const transport = this.#transport(HOST, "own", clock);
    await this.run(
      (async () => {
        const deps = { clock, timers: clock, metrics: noMetrics, fileSystem: this.disk };
        const onFailed = (error: Error) => this.failures.push(error.message);
        this.register = await LeaseRegister.open({ directory: "/leases", onFailed, ...deps });
        await transport.listen(witnessHandler(this.register));
      })(),
    );
  }

  async kill(): Promise<void> {
    this.#clock?.halt();
    this.disk.crash();
    this.network.killHost(HOST);
  }

  client(node: string, cluster = "c"): Arbiter {
    const key = `${cluster}/${node}`;
    const known = this.#clients.get(key);
    if (known !== undefined) return known;
    const made = this.#driven(this.node(node, cluster));
    this.#clients.set(key, made);
    return made;
  }

  /** Returns an arbiter client whose promises settle only while the test advances time. */
  node(node: string, cluster = "c"): Arbiter {
    const transport = this.#transport(node, cluster, this.time);
    this.#nodes.push(transport);
    const settings = {
      kind: "witness" as const,
      clusterId: cluster,
      addresses: [`${HOST}:${PORT}`],
      leaseTtlMs: this.ttlMs,
    };
    const http = { send: noHttp, follow: noHttp, close: () => {} };
    return openArbiter(settings, { transport, http, timers: this.time });
  }

  nowMs(): number {
    return this.time.monotonicMs();
  }

  pass(ms: number): Promise<void> {
    return this.time.advance(ms);
  }

  async until(condition: () => Promise<boolean>): Promise<void> {
    for (let step = 0; !(await condition()); step += 1) {
      if (step > 2_000) throw new Error("timed out waiting for the condition");
      await this.time.advance(10);
    }
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.time.run(promise, LIMIT);
  }

  async close(): Promise<void> {
    for (const client of this.#clients.values()) await client.close();
    for (const node of this.#nodes) await this.run(node.close());
  }

  #transport(name: string, clusterId: string, time: VirtualTime | NodeTime): ClusterTransport {
    return createTransport({
      nodeId: parseNodeId(name) as NodeId,
      clusterId,
      everyCluster: name === HOST,
      listen: { host: name, port: PORT },
      secret: SECRET,
      network: this.network.host(name),
      clock: time,
      timers: time,
      random: this.random,
      logger: silentLogger,
      metrics: noMetrics,
      limits: { backoffMaxMs: 200 },
    });
  }

  /** Wraps an arbiter so that each call advances simulated time until it completes. */
  #driven(arbiter: Arbiter): Arbiter {
    return {
      acquire: (request) => this.run(arbiter.acquire(request)),
      renew: (request) => this.run(arbiter.renew(request)),
      recordInSync: (request) => this.run(arbiter.recordInSync(request)),
      release: (request) => this.run(arbiter.release(request)),
      read: () => this.run(arbiter.read()),
      watch: (onChange) => arbiter.watch(onChange),
      close: () => this.run(arbiter.close()),
    };
  }
}

const noHttp = () => Promise.reject(new Error("a witness does not use HTTP"));
