import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import { onTestFinished } from "vitest";
import {
  type Environment,
  loopbackAddresses,
  nodeEnvironment,
  spawnServer,
} from "../../../cmd/testing/launcher/index.ts";
import { logTail } from "../../harness/node-logs.ts";
import { NORNICD } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";

export type MembersMode = "raft" | "ha_standby";

/**
 * Processes of an application that embeds a node: three voters, or a pair with a witness, at default
 * timings. The program answers messages `{ id, method, args }`, and prints `TIME EVENT TEXT` lines.
 */
export class Members {
  readonly ids: readonly string[];
  /** The log events of all processes so far, each with its node. */
  readonly events: { readonly id: string; readonly event: string }[] = [];
  isClosed = false;
  readonly #args: readonly string[];
  readonly #environments = new Map<string, Environment>();
  readonly #children = new Map<string, ChildProcess>();
  readonly #pending = new Map<number, { child: ChildProcess; resolve(result: unknown): void }>();
  #calls = 0;

  private constructor(ids: readonly string[], args: readonly string[]) {
    this.ids = ids;
    this.#args = args;
  }

  /** Starts only the witness. @param args - for Node.js, with the program */
  static async of(mode: MembersMode, args: readonly string[]): Promise<Members> {
    const ids = mode === "raft" ? ["a", "b", "c"] : ["a", "b"];
    const members = new Members(ids, args);
    const home = mkdtempSync(path.join(tmpdir(), "members-"));
    const addresses = await loopbackAddresses([...ids, "w", ...ids.map((id) => `admin-${id}`)]);
    const topology = { mode, voters: ids, members: ids, witness: "w" };
    const environmentOf = (id: string) =>
      nodeEnvironment(topology, id, path.join(home, id), (one) => addresses.get(one) as string);
    for (const id of ids) {
      const admin = { NORNICDB_ADMIN_ADDR: addresses.get(`admin-${id}`) as string };
      members.#environments.set(id, { ...environmentOf(id), ...admin });
    }
    const witness =
      mode === "raft"
        ? undefined
        : await spawnServer({ program: NORNICD, environment: environmentOf("w") }).ready;
    onTestFinished(async () => {
      members.isClosed = true;
      await Promise.all([
        witness?.kill("SIGKILL"),
        ...ids.map((id) => members.stop(id, "SIGKILL")),
      ]);
      rmSync(home, { recursive: true, force: true, maxRetries: 5 });
    });
    return members;
  }

  adminUrl(id: string): string {
    return `http://${this.#environments.get(id)?.NORNICDB_ADMIN_ADDR}`;
  }

  start(id: string, settings: Environment = {}): void {
    const child = spawn(process.execPath, this.#args, {
      env: { ...this.#environments.get(id), ...settings },
      stdio: ["ignore", "pipe", "inherit", "ipc"],
    });
    this.#children.set(id, child);
    child.on("message", ({ id: call, result }) => this.#respond(call, result));
    child.on("disconnect", () => {
      for (const [call, one] of this.#pending) if (one.child === child) this.#respond(call);
    });
    const log = logTail(`node ${id}, process ${child.pid}`);
    createInterface({ input: child.stdout }).on("line", (line) => {
      log([line]);
      this.events.push({ id, event: line.split(" ")[1] });
    });
  }

  async stop(id: string, signal: NodeJS.Signals): Promise<void> {
    const child = this.#children.get(id);
    if (child?.kill(signal)) await once(child, "exit");
  }

  call(id: string, method: string, args = {}) {
    return new Promise((resolve) => {
      const call = ++this.#calls;
      const child = this.#children.get(id) as ChildProcess;
      this.#pending.set(call, { child, resolve });
      child.send({ id: call, method, args }, (error) => error && this.#respond(call));
    });
  }

  #respond(call: number, result: unknown = { failure: "COMMIT_UNKNOWN" }): void {
    this.#pending.get(call)?.resolve(result);
    this.#pending.delete(call);
  }

  /** Waits until these nodes are healthy, and a standby is in sync. Returns their leader. */
  async leader(ids = this.ids, isReady = ({ healthy }) => healthy): Promise<string> {
    const find = async () => {
      const all = await Promise.all(ids.map((id) => this.call(id, "health")));
      const serve = all.every((one) => isReady(one) && (one.isLeader || one.inSync !== false));
      return serve && all.find(({ isLeader }) => isLeader);
    };
    return (await until(`the nodes ${ids} serve`, find, 1_200)).nodeId;
  }

  others(id: string): string[] {
    return this.ids.filter((one) => one !== id);
  }

  count(event: string, node?: string): number {
    return this.events.filter((one) => one.event === event && (node ?? one.id) === one.id).length;
  }
}
