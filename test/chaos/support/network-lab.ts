import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const RELAY = fileURLToPath(new URL("socket-relay.mjs", import.meta.url));
const HTTP_ADDRESS = "127.0.0.1:7474";
const NAMES = "nornic-lab-";
const UNUSED_MAC = "02:00:00:00:00:ff";

/** The network namespace of one node. */
export interface LabHost {
  readonly address: string;
  /** A Unix socket that reaches the node's HTTP port during any partition. */
  readonly socketPath: string;
  /** The command prefix that runs a program in the namespace. */
  readonly wrapper: readonly string[];
}

/**
 * One network namespace per node, joined by a bridge in another. A link is cut by pointing the
 * sender's ARP entry at an unused MAC address, which drops packets silently and in one direction
 * only. Needs Linux and root.
 */
export class NetworkLab implements AsyncDisposable {
  readonly hosts: readonly LabHost[];
  readonly httpAddress = HTTP_ADDRESS;
  readonly #names: readonly string[];
  readonly #relays: ChildProcess[];
  readonly #forwarders: Server[] = [];
  readonly #directory: string;

  private constructor(
    names: readonly string[],
    hosts: readonly LabHost[],
    relays: readonly ChildProcess[],
    directory: string,
  ) {
    this.#names = names;
    this.hosts = hosts;
    this.#relays = [...relays];
    this.#directory = directory;
  }

  static async create(nodes: number): Promise<NetworkLab> {
    sweep();
    const directory = mkdtempSync(path.join(tmpdir(), "nornic-lab-"));
    const name = (part: string | number) => `${NAMES}${process.pid}-${part}`;
    const hub = name("hub");
    const names = Array.from({ length: nodes }, (_, at) => name(at));
    ip("netns", "add", hub);
    ip("-n", hub, "link", "add", "bridge0", "type", "bridge");
    ip("-n", hub, "link", "set", "bridge0", "up");
    for (const [at, own] of names.entries()) addNode(hub, own, at);
    const hosts = names.map((own, at) => ({
      address: addressOf(at),
      socketPath: path.join(directory, `${at}.sock`),
      wrapper: ["ip", "netns", "exec", own],
    }));
    const relays = await Promise.all(hosts.map((host) => startRelay(host, HTTP_ADDRESS)));
    const lab = new NetworkLab([hub, ...names], hosts, relays, directory);
    lab.healAll();
    return lab;
  }

  /** @returns a loopback port that reaches a loopback port of the node during any partition */
  async forward(node: number, port: number): Promise<number> {
    const socketPath = path.join(this.#directory, `${node}-${port}.sock`);
    const host = { ...(this.hosts[node] as LabHost), socketPath };
    this.#relays.push(await startRelay(host, `127.0.0.1:${port}`));
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect(socketPath);
      near.on("error", () => far.destroy()).pipe(far);
      far.on("error", () => near.destroy()).pipe(near);
    });
    this.#forwarders.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  }

  /** Drops all packets from node `from` to node `to`. */
  cutOneWay(from: number, to: number): void {
    this.#neighbour(from, to, UNUSED_MAC);
  }

  cut(a: number, b: number): void {
    this.cutOneWay(a, b);
    this.cutOneWay(b, a);
  }

  /** Partitions the groups from each other. */
  split(...groups: readonly (readonly number[])[]): void {
    for (const group of groups) {
      for (const other of groups) {
        if (other === group) continue;
        for (const from of group) for (const to of other) this.cutOneWay(from, to);
      }
    }
  }

  /** A dead process leaves its unsent data to the kernel, which delivers it after `healAll`. */
  discardConnections(host: number): void {
    ip("netns", "exec", this.#names[host + 1] as string, "ss", "--kill", "--tcp", "--numeric");
  }

  healAll(): void {
    for (const from of this.hosts.keys()) {
      for (const to of this.hosts.keys()) {
        if (from !== to) this.#neighbour(from, to, macOf(to));
      }
    }
  }

  #neighbour(from: number, to: number, mac: string): void {
    const own = this.#names[from + 1] as string;
    const what = [addressOf(to), "lladdr", mac, "nud", "permanent", "dev", "eth0"];
    ip("-n", own, "neigh", "replace", ...what);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.#forwarders) server.close();
    for (const relay of this.#relays) relay.kill("SIGKILL");
    for (const name of this.#names) ip("netns", "delete", name);
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

function addNode(hub: string, own: string, at: number): void {
  ip("netns", "add", own);
  ip("-n", own, "link", "set", "lo", "up");
  const peer = ["peer", "name", `port${at}`, "netns", hub];
  ip("-n", own, "link", "add", "eth0", "address", macOf(at), "type", "veth", ...peer);
  ip("-n", hub, "link", "set", `port${at}`, "master", "bridge0", "up");
  ip("-n", own, "address", "add", `${addressOf(at)}/24`, "dev", "eth0");
  ip("-n", own, "link", "set", "eth0", "up");
}

async function startRelay(
  { socketPath, wrapper }: LabHost,
  address: string,
): Promise<ChildProcess> {
  const [program, ...args] = [...wrapper, process.execPath, RELAY, socketPath, address];
  const child = spawn(program as string, args, { stdio: ["pipe", "pipe", "inherit"] });
  for await (const _ of createInterface({ input: child.stdout })) return child;
  throw new Error("the relay exited before it was listening");
}

/** Deletes the namespaces left behind by dead test processes. Their relays exited with them. */
function sweep(): void {
  for (const line of ip("netns", "list").split("\n")) {
    const [name = ""] = line.split(" ");
    const pid = /^nornic-lab-(\d+)-/.exec(name)?.[1];
    if (pid !== undefined && !isAlive(Number(pid))) ip("netns", "delete", name);
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

function ip(...args: string[]): string {
  return execFileSync("ip", args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

const addressOf = (at: number) => `10.86.74.${at + 1}`;
const macOf = (at: number) => `02:00:00:00:01:${String(at + 1).padStart(2, "0")}`;
