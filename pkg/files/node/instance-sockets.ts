/** Reads from `/proc` what `Claims` judges. */

import { execFile } from "node:child_process";
import path from "node:path";
import { promisify } from "node:util";
import { argumentsOf, hasInEnvironment, runsNode } from "../../runtime/node/processes.ts";
import {
  socketsOf,
  type TcpSocket,
  tcpSockets,
  unixListeners,
} from "../../runtime/node/socket-tables.ts";
import { OUTPUT_VARIABLE } from "../output/protocol.ts";
import type { SeenProcess, SeenSocket } from "./unheld.ts";

const NAME_LENGTH_MAX = 80;
const VERSION_WAIT_MS = 5_000;

export interface InstanceSockets {
  readonly processes: readonly SeenProcess[];
  /** The number of descriptors, on which the cost of the survey depends. */
  readonly descriptors: number;
}

/** @param isClaimed - a Node.js process with only such sockets needs no table */
export async function surveySockets(
  pids: readonly number[],
  isClaimed: (inode: number) => boolean,
): Promise<InstanceSockets> {
  const owners = await Promise.all(pids.map(async (pid) => ({ pid, ...(await socketsOf(pid)) })));
  const withSockets = owners
    .filter(({ inodes }) => inodes.length > 0)
    .map((one) => ({ ...one, isNode: runsNode(one.pid) }));
  const isPlain = withSockets.every(({ inodes, isNode }) => isNode && inodes.every(isClaimed));
  const own = new Set(withSockets.flatMap(({ inodes }) => inodes));
  const described = isPlain ? new Map<number, SeenSocket>() : await describe(own);
  const processes = withSockets.map(({ pid, inodes, isNode }): SeenProcess => {
    const sockets = inodes.flatMap((inode) => described.get(inode) ?? []);
    const hasPreload = (): boolean =>
      ["register.cjs", `${OUTPUT_VARIABLE}=`].every((text) => hasInEnvironment(pid, text));
    const node = isNode ? { hasPreload: hasPreload(), version: undefined } : undefined;
    return { pid, name: nameOf(pid), inodes, sockets, ...(node && { node }) };
  });
  return { processes, descriptors: owners.reduce((sum, one) => sum + one.descriptors, 0) };
}

/** Asks the program of a Node.js process, which costs a process, and so is done only for a suspect. */
export async function withVersion(one: SeenProcess): Promise<SeenProcess> {
  if (one.node === undefined) return one;
  const options = { env: {}, timeout: VERSION_WAIT_MS };
  const version = await promisify(execFile)(`/proc/${one.pid}/exe`, ["--version"], options).then(
    ({ stdout }) => /^v\d\S*/.exec(stdout)?.[0],
    () => undefined,
  );
  return { ...one, node: { ...one.node, version } };
}

async function describe(own: ReadonlySet<number>): Promise<Map<number, SeenSocket>> {
  const described = new Map<number, SeenSocket>();
  const listeners: TcpSocket[] = [];
  const portsInUse = new Set<number>();
  for await (const socket of tcpSockets()) {
    const { inode, state, localPort, remotePort } = socket;
    if (!own.has(inode)) {
      if (state === "established" && inode !== 0 && socket.isLoopback()) portsInUse.add(remotePort);
    } else if (state === "listening") listeners.push(socket);
    else described.set(inode, { inode, kind: "connection", port: localPort });
  }
  for (const { inode, localPort: port, isLoopback } of listeners) {
    const isExposed = !isLoopback() || portsInUse.has(port);
    described.set(inode, { inode, kind: "tcp listener", port, isExposed });
  }
  for (const inode of (await unixListeners()).intersection(own))
    described.set(inode, { inode, kind: "unix listener" });
  return described;
}

/** The program and its script. Other arguments may be secrets. */
function nameOf(pid: number): string {
  const [program = "", ...args] = argumentsOf(pid);
  const script = args.find((one) => /^\S+\.[cm]?[jt]s$/.test(one));
  const names = [program.split(" -")[0] as string, ...(script ? [script] : [])];
  return names
    .map((one) => path.basename(one))
    .join(" ")
    .slice(0, NAME_LENGTH_MAX);
}
