import { type ChildProcess, spawn } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import type { TlsOptions } from "../../../pkg/runtime/index.ts";
import { nodeHttpClient } from "../../../pkg/runtime/node/index.ts";
import { realTime } from "../real-time.ts";

interface Member {
  readonly name: string;
  readonly clientPort: number;
  readonly peerPort: number;
  process: ChildProcess | undefined;
}

/** An etcd cluster on loopback. Its data survives restarts of the members. */
export class EtcdProcess {
  readonly #folder = mkdtempSync(path.join(tmpdir(), "etcd-"));
  readonly #members: readonly Member[];
  readonly #tls: TlsOptions | undefined;
  readonly #http = nodeHttpClient();
  readonly #tokens: string = "simple";

  private constructor(
    members: readonly Member[],
    tls: TlsOptions | undefined,
    tokens: "simple" | "jwt",
  ) {
    if (tokens === "jwt") {
      const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
      this.#tokens = `jwt,priv-key=${this.#file("tokens")},sign-method=RS256,ttl=10m`;
      writeFileSync(this.#file("tokens"), privateKey.export({ type: "pkcs1", format: "pem" }));
    }
    this.#members = members;
    this.#tls = tls;
    if (tls === undefined) return;
    for (const name of ["certificate", "key", "authority"] as const) {
      writeFileSync(this.#file(name), tls[name]);
    }
  }

  /** With `tls`, clients use HTTPS and must present a certificate from the same CA. */
  static async start(
    members = 1,
    tls?: TlsOptions,
    tokens: "simple" | "jwt" = "simple",
  ): Promise<EtcdProcess> {
    const ports = await freePorts(2 * members);
    const made = Array.from({ length: members }, (_, n) => ({
      name: `e${n + 1}`,
      clientPort: ports[2 * n] as number,
      peerPort: ports[2 * n + 1] as number,
      process: undefined,
    }));
    const etcd = new EtcdProcess(made, tls, tokens);
    await etcd.startAll();
    return etcd;
  }

  get addresses(): readonly string[] {
    return this.#members.map(({ clientPort }) => `127.0.0.1:${clientPort}`);
  }

  /** Starts the members that are not running, and waits until etcd responds. */
  async startAll(): Promise<void> {
    for (const at of this.#members.keys()) this.startMember(at);
    await this.#ready();
  }

  startMember(at: number): void {
    const member = this.#members[at] as Member;
    if (isRunning(member.process)) return;
    const client = `${this.#scheme}://127.0.0.1:${member.clientPort}`;
    const peer = `http://127.0.0.1:${member.peerPort}`;
    const cluster = this.#members.map((one) => `${one.name}=http://127.0.0.1:${one.peerPort}`);
    const flags: Readonly<Record<string, string>> = {
      name: member.name,
      "data-dir": path.join(this.#folder, member.name),
      "listen-client-urls": client,
      "advertise-client-urls": client,
      "listen-peer-urls": peer,
      "initial-advertise-peer-urls": peer,
      "initial-cluster": cluster.join(","),
      "heartbeat-interval": "50",
      "election-timeout": "500",
      logger: "zap",
      "log-level": "error",
      "auth-token": this.#tokens,
      ...(this.#tls === undefined
        ? {}
        : {
            "cert-file": this.#file("certificate"),
            "key-file": this.#file("key"),
            "trusted-ca-file": this.#file("authority"),
          }),
    };
    const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
    if (this.#tls !== undefined) args.push("--client-cert-auth");
    member.process = spawn("etcd", args, { stdio: "ignore" });
  }

  /** Waits until any member serves a linearizable read. */
  async #ready(): Promise<void> {
    await realTime.until(async () => {
      for (const address of this.addresses) {
        const request = {
          method: "POST" as const,
          url: `${this.#scheme}://${address}/v3/kv/range`,
          body: '{"key":"AA=="}',
          tls: this.#tls,
          timeoutMs: 1_000,
          responseBytesMax: 100_000,
        };
        const response = await this.#http.send(request).catch(() => undefined);
        // Status 400 means that etcd is up and requires authentication.
        if (response?.status === 200 || response?.status === 400) return true;
      }
      return false;
    });
  }

  get #scheme(): "http" | "https" {
    return this.#tls === undefined ? "http" : "https";
  }

  #file(name: "certificate" | "key" | "authority" | "tokens"): string {
    return path.join(this.#folder, `${name}.pem`);
  }

  async killMember(at: number): Promise<void> {
    const child = this.#members[at]?.process;
    if (!isRunning(child)) return;
    child.kill("SIGKILL");
    await once(child, "exit");
  }

  signalMember(at: number, signal: NodeJS.Signals): void {
    this.#members[at]?.process?.kill(signal);
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#members.keys()].map((at) => this.killMember(at)));
  }

  async close(): Promise<void> {
    this.#http.close();
    await this.killAll();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

function isRunning(child: ChildProcess | undefined): child is ChildProcess {
  return child !== undefined && child.exitCode === null && child.signalCode === null;
}
