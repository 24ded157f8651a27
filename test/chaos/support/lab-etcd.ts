import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { Pool } from "undici";
import { realTime } from "../../harness/real-time.ts";
import type { ArbiterProcess } from "./ha-pair.ts";
import type { LabHost, NetworkLab } from "./network-lab.ts";

const CLIENT_PORT = 2379;

/** A single etcd member in the last namespace of a lab. */
export class LabEtcd implements ArbiterProcess {
  readonly addresses: readonly string[];
  readonly #host: LabHost;
  readonly #httpAddress: string;
  readonly #folder = mkdtempSync(path.join(tmpdir(), "nornic-arbiter-"));
  #process: ChildProcess | undefined;

  private constructor({ httpAddress, hosts }: NetworkLab) {
    this.#host = hosts.at(-1) as LabHost;
    this.#httpAddress = httpAddress;
    this.addresses = [`${this.#host.address}:${CLIENT_PORT}`];
  }

  static async start(lab: NetworkLab): Promise<LabEtcd> {
    const etcd = new LabEtcd(lab);
    await etcd.start();
    return etcd;
  }

  async kill(): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child === undefined) return;
    const exited = once(child, "exit");
    child.kill("SIGKILL");
    await exited;
  }

  async close(): Promise<void> {
    await this.kill();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async start(): Promise<void> {
    const { address, wrapper, socketPath } = this.#host;
    const client = `http://${address}:${CLIENT_PORT}`;
    const peer = `http://${address}:2380`;
    const flags: Readonly<Record<string, string>> = {
      name: "e1",
      "data-dir": path.join(this.#folder, "etcd"),
      "listen-client-urls": `${client},http://${this.#httpAddress}`,
      "advertise-client-urls": client,
      "listen-peer-urls": peer,
      "initial-advertise-peer-urls": peer,
      "initial-cluster": `e1=${peer}`,
      logger: "zap",
      "log-level": "error",
    };
    const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
    const [program, ...before] = [...wrapper, "etcd"];
    this.#process = spawn(program as string, [...before, ...args], { stdio: "ignore" });
    const pool = new Pool(`http://${this.#httpAddress}`, { connect: { socketPath } });
    await realTime.until(async () => {
      const request = { method: "POST", path: "/v3/kv/range", body: '{"key":"AA=="}' } as const;
      const response = await pool.request(request).catch(() => undefined);
      await response?.body.dump();
      return response?.statusCode === 200;
    });
    await pool.destroy();
  }
}
