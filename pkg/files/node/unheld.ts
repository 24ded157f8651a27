/** HO-5: a process or listener of an instance counts as unheld until the preload has claimed it. */

import { OUTPUT_LIMITS } from "../output/limits.ts";
import type { Claim } from "../output/protocol.ts";

const DEFAULT_INSPECTOR_PORT = 9229;
const NODE_MAJOR_MIN = 26;

/** A listener, or a TCP connection. */
export interface SeenSocket {
  readonly inode: number;
  readonly kind: "tcp listener" | "unix listener" | "connection";
  readonly port?: number;
  /** It is bound to an address other than loopback, or has a client outside the instance. */
  readonly isExposed?: boolean;
}

export interface SeenProcess {
  readonly pid: number;
  readonly name: string;
  /** Those of all its sockets. */
  readonly inodes: readonly number[];
  readonly sockets: readonly SeenSocket[];
  /** Undefined for another program. */
  readonly node?: {
    /** Its environment has the preload and the instance's variables. */
    readonly hasPreload: boolean;
    /** Undefined if it is not known. */
    readonly version: string | undefined;
  };
}

export interface Unheld {
  readonly pid: number;
  /**
   * - `unsafe`: a failover can lose what it acknowledges.
   * - `private`: only the instance itself is known to use this listener.
   * - `undecided`: its claim may be on the way.
   */
  readonly kind: "unsafe" | "private" | "undecided";
  readonly cause: string;
  readonly remedy: string;
}

/** What the threads of one instance have claimed. */
export class Claims {
  readonly #threads = new Map<number, Claim & { readonly atMs: number }>();
  /** When each claimed socket was last seen. */
  readonly #seenMs = new Map<number, number>();
  /** Since when each process has had sockets, but no claim. */
  #unclaimedMs = new Map<number, number>();

  add(claims: readonly Claim[], nowMs: number): void {
    for (const claim of claims) {
      this.#threads.set(claim.link, { ...claim, atMs: nowMs });
      this.#seenMs.set(claim.link, nowMs);
      if (claim.listener !== undefined && !claim.unheldOn) this.#seenMs.set(claim.listener, nowMs);
    }
  }

  has(inode: number): boolean {
    return this.#seenMs.has(inode);
  }

  /**
   * @param processes - as they were before the last claims were added
   * @param port - the variable `PORT`
   */
  judge(processes: readonly SeenProcess[], port: number | undefined, nowMs: number): Unheld[] {
    const before = this.#unclaimedMs;
    this.#unclaimedMs = new Map();
    const found = processes.flatMap((one) => {
      const threads = one.inodes.flatMap((inode) => this.#threads.get(inode) ?? []);
      if (one.node === undefined) return ofOtherProgram(one, port);
      if (threads.length > 0) return this.#ofClaimed(one, threads, nowMs);
      const sinceMs = before.get(one.pid) ?? nowMs;
      const unheld = ofUnclaimed(one, one.node, nowMs - sinceMs);
      if (unheld.length > 0) this.#unclaimedMs.set(one.pid, sinceMs);
      return unheld;
    });
    this.#forgetClosed(processes, nowMs);
    return found;
  }

  #ofClaimed(
    owner: SeenProcess,
    threads: readonly (Claim & { readonly atMs: number })[],
    nowMs: number,
  ): Unheld[] {
    const version = threads.find(({ unheldOn }) => unheldOn)?.unheldOn;
    const sockets = owner.sockets.filter((socket) =>
      threads.every(({ inspectorPort }) => !isInspector(socket, inspectorPort)),
    );
    if (version !== undefined) {
      const cause = `on Node.js ${version}, whose sockets the preload cannot hold`;
      const remedy = "use an earlier release of Node.js 26, or a later one of this package";
      return sockets.slice(0, 1).map((one) => finding(owner, one, "unsafe", cause, remedy));
    }
    const isAwaited = threads.some(
      ({ isAboutToListen, atMs }) => isAboutToListen && nowMs - atMs < OUTPUT_LIMITS.claimWaitMs,
    );
    const cause = "through a native module, or in a worker without the preload";
    return sockets
      .filter(({ kind, inode }) => kind !== "connection" && !this.has(inode))
      .map((one) => {
        const kind = isAwaited ? "undecided" : one.kind === "tcp listener" ? "unsafe" : "private";
        return finding(owner, one, kind, cause, "serve through node:net or node:http");
      });
  }

  #forgetClosed(processes: readonly SeenProcess[], nowMs: number): void {
    for (const inode of processes.flatMap(({ inodes }) => inodes))
      if (this.has(inode)) this.#seenMs.set(inode, nowMs);
    for (const [inode, seenMs] of this.#seenMs) {
      if (nowMs - seenMs < OUTPUT_LIMITS.claimKeptMs) continue;
      this.#seenMs.delete(inode);
      this.#threads.delete(inode);
    }
  }
}

function ofUnclaimed(
  owner: SeenProcess,
  { hasPreload, version }: NonNullable<SeenProcess["node"]>,
  waitedMs: number,
): Unheld[] {
  const sockets = owner.sockets.filter((one) => !isInspector(one, DEFAULT_INSPECTOR_PORT));
  const socket = sockets.find(({ kind }) => kind !== "connection") ?? sockets[0];
  if (socket === undefined) return [];
  if (Number.parseInt(version?.slice(1) ?? "", 10) < NODE_MAJOR_MIN) {
    const remedy = `put Node.js ${NODE_MAJOR_MIN} first on its PATH`;
    return [finding(owner, socket, "unsafe", `on Node.js ${version}, which is too old`, remedy)];
  }
  if (!hasPreload) {
    const cause = "without the preload, because its NODE_OPTIONS or its environment was replaced";
    const remedy = 'keep the inherited variables, as in NODE_OPTIONS="$NODE_OPTIONS …"';
    return [finding(owner, socket, "unsafe", cause, remedy)];
  }
  // A process has its inherited sockets before its preload runs.
  const kind = waitedMs < OUTPUT_LIMITS.claimWaitMs ? "undecided" : "unsafe";
  const remedy = "remove --no-require-module, and let its user open the node's sockets";
  return [finding(owner, socket, kind, "although its preload has not reached the node", remedy)];
}

function ofOtherProgram(owner: SeenProcess, port: number | undefined): Unheld[] {
  return owner.sockets
    .filter(({ kind }) => kind !== "connection")
    .map((one) => {
      const isServer = one.isExposed || (port !== undefined && one.port === port);
      const remedy = "serve from Node.js, and start a proxy outside run";
      return finding(owner, one, isServer ? "unsafe" : "private", "and is not Node.js", remedy);
    });
}

function isInspector({ kind, port }: SeenSocket, inspectorPort: number): boolean {
  return kind !== "unix listener" && port === inspectorPort;
}

function finding(
  { pid, name }: SeenProcess,
  { kind: socketKind, port }: SeenSocket,
  kind: Unheld["kind"],
  cause: string,
  remedy: string,
): Unheld {
  const activity = {
    "tcp listener": `listens on port ${port}`,
    "unix listener": "listens on a Unix socket",
    connection: "has a TCP connection",
  }[socketKind];
  return { pid, kind, remedy, cause: `${name} (process ${pid}) ${activity} ${cause}` };
}
