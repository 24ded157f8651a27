import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { type NodeId, parseNodeId } from "../../../pkg/base/index.ts";
import { openArbiter } from "../../../pkg/replication/arbiter/index.ts";
import type { Arbiter } from "../../../pkg/replication/ports/index.ts";
import { noMetrics, silentLogger, type TlsOptions } from "../../../pkg/runtime/index.ts";
import {
  nodeHttpClient,
  nodeNetwork,
  systemClock,
  systemRandom,
  systemTimers,
} from "../../../pkg/runtime/node/index.ts";
import { type ClusterTransport, createTransport } from "../../../pkg/transport/index.ts";
import { type Nornicd, startNornicd } from "../nornicd.ts";

const SECRET = "a secret of all pairs";

/** A `nornicd --witness` process that keeps its port and data across restarts. */
export class WitnessProcess {
  readonly address: string;
  readonly folder = mkdtempSync(path.join(tmpdir(), "witness-"));
  readonly #environment: Readonly<Record<string, string>>;
  #server: Nornicd | undefined;
  readonly #closing: (() => Promise<void>)[] = [];

  private constructor(port: number, environment: Readonly<Record<string, string>>) {
    this.address = `127.0.0.1:${port}`;
    this.#environment = environment;
  }

  static async start(environment: Readonly<Record<string, string>> = {}): Promise<WitnessProcess> {
    const [port] = await freePorts(1);
    const secret = "NORNICDB_CLUSTER_TLS_ENABLED" in environment ? {} : { SECRET };
    const named = Object.entries(secret).map(([name, value]) => [
      `NORNICDB_CLUSTER_${name}`,
      value,
    ]);
    const witness = new WitnessProcess(port as number, {
      ...Object.fromEntries(named),
      ...environment,
    });
    await witness.start();
    return witness;
  }

  get server(): Nornicd {
    if (this.#server === undefined) throw new Error("the witness is not running");
    return this.#server;
  }

  async start(): Promise<void> {
    this.#server ??= await startNornicd({
      dataDir: this.folder,
      args: ["--witness"],
      environment: { NORNICDB_CLUSTER_BIND_ADDR: this.address, ...this.#environment },
    });
  }

  async kill(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    await server?.kill("SIGKILL");
  }

  /** An arbiter client for the given node, with its own transport. */
  node(clusterId: string, node: string, tls?: TlsOptions): Arbiter {
    const transport: ClusterTransport = createTransport({
      nodeId: parseNodeId(node) as NodeId,
      clusterId,
      listen: { host: "127.0.0.1", port: 0 },
      secret: tls === undefined ? Buffer.from(SECRET) : undefined,
      tls,
      network: nodeNetwork(),
      clock: systemClock,
      timers: systemTimers,
      random: systemRandom,
      logger: silentLogger,
      metrics: noMetrics,
      limits: { backoffMaxMs: 100 },
    });
    const settings = { kind: "witness" as const, clusterId, addresses: [this.address] };
    const deps = { transport, http: nodeHttpClient(), timers: systemTimers };
    const arbiter = openArbiter({ ...settings, leaseTtlMs: 6_000 }, deps);
    this.#closing.push(
      () => arbiter.close(),
      () => transport.close(),
    );
    return arbiter;
  }

  async close(): Promise<void> {
    for (const close of this.#closing) await close();
    await this.kill();
    rmSync(this.folder, { recursive: true, force: true });
  }
}
