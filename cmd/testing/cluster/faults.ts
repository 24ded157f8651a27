/** The subcommands that act on a running cluster. Each returns once the cluster has reacted. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { sh } from "../../../pkg/base/shell.ts";
import { EXIT } from "../../exit-codes.ts";
import { type CommandLine, type Subcommand, UsageError } from "./command-line.ts";
import { findNodes, type RemoteNode } from "./control.ts";
import { type Link, Links } from "./links.ts";
import { hasPrimaryRegion, isReady, type NodeStatus, probe, tableOf } from "./node-status.ts";
import { DATA_DIRS, outsideListed, WITNESS } from "./plan.ts";

const POLL_MS = 200;
const WAIT_MS_MAX = 60_000;

type Node = RemoteNode & NodeStatus;

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const describe = ([a, b]: Link): string => `the link between ${a.id} and ${b.id}`;
const isRunning = ({ exit }: Node): boolean => exit === undefined;

/** @returns the exit code */
export async function runSubcommand(
  name: Subcommand,
  { flags, names, command }: CommandLine,
): Promise<number> {
  const cluster = new RunningCluster(await findCluster(flags["data-dir"]));
  if (command.length > 0) return cluster.cutDuring(names, command);
  await cluster[name](names);
  return EXIT.ok;
}

async function findCluster(given: string | undefined): Promise<string> {
  const found: string[] = [];
  const defaults = Object.values(DATA_DIRS).flatMap((one) => [one, outsideListed(one)]);
  for (const dataDir of given === undefined ? defaults : [given])
    if ((await findNodes(dataDir)).length > 0) found.push(dataDir);
  if (found.length > 1)
    throw new UsageError(
      `clusters are running in ${found.join(" and ")}; choose one with --data-dir`,
    );
  if (found[0] !== undefined) return found[0];
  throw new Error(
    `no cluster is running in ${given ?? "./data"}; start one, or name its --data-dir`,
  );
}

/** A partitioned leader may not know of its successor yet, so the highest term decides. */
function leaderOf(nodes: readonly Node[], region: string | undefined): Node | undefined {
  return nodes
    .filter((node) => (region === undefined || node.region === region) && node.health?.is_leader)
    .sort((a, b) => (b.health?.term ?? 0) - (a.health?.term ?? 0))[0];
}

class RunningCluster {
  readonly #dataDir: string;
  readonly #links: Links;

  constructor(dataDir: string) {
    this.#dataDir = dataDir;
    this.#links = new Links(dataDir);
  }

  async status(): Promise<void> {
    for (const line of tableOf(await this.#nodes())) print(line);
    for (const link of await this.#cutLinks([])) print(`${describe(link)} is cut`);
  }

  async kill(names: readonly string[]): Promise<void> {
    const victims = (await this.#resolve(names)).flat();
    await Promise.all(victims.map((node) => node.send("kill")));
    for (const node of victims)
      print(isRunning(node) ? `killed ${node.id}` : `${node.id} is already down`);
    await this.#awaitSuccessors(victims);
    // nornicctl's default endpoint may have been one of the victims.
    const left = (await this.#nodes()).filter((node) => isRunning(node) && node.id !== WITNESS);
    const next = leaderOf(left, victims[0]?.region) ?? left[0];
    if (next !== undefined)
      print(`nornicctl reaches ${next.id} with ${sh`--endpoint ${next.url}`}`);
  }

  async #awaitSuccessors(victims: readonly Node[]): Promise<void> {
    if ((await this.#cutLinks([])).length > 0) return;
    for (const { region } of victims.filter(({ health }) => health?.is_leader)) {
      const group = (await this.#nodes()).filter((node) => node.region === region);
      if (2 * group.filter(isRunning).length <= group.length) continue;
      const { id, health } = await this.#waitFor("has no leader", (all) => leaderOf(all, region));
      print(`${id} is the new ${health?.role}`);
    }
  }

  async restart(names: readonly string[]): Promise<void> {
    const down = (await this.#nodes()).filter((node) => !isRunning(node));
    const nodes = names.length === 0 ? down : (await this.#resolve(names)).flat();
    if (nodes.length === 0) print("no node is down");
    await Promise.all(nodes.map((node) => node.send("restart")));
    for (const { id } of nodes) print(`restarted ${id}`);
    await this.#waitUntilReady();
  }

  /** @returns the links that were not cut before */
  async cut(names: readonly string[]): Promise<Link[]> {
    const links = await this.#linksOf(names);
    if (links.length === 0) throw new UsageError(`${names.join(" ")}: there is no link to cut`);
    const intact = links.filter((link) => !this.#links.isCut(link));
    for (const link of links) {
      this.#links.cut(link);
      print(`cut ${describe(link)}`);
    }
    return intact;
  }

  /** @returns the exit code of the command */
  async cutDuring(
    names: readonly string[],
    [program, ...args]: readonly string[],
  ): Promise<number> {
    const links = await this.cut(names);
    const child = spawn(program!, args, { stdio: "inherit" });
    // A signal ends only the command, so that the links are still healed.
    const forward = (signal: NodeJS.Signals): void => void child.kill(signal);
    process.on("SIGINT", forward).on("SIGTERM", forward);
    try {
      return (await once(child, "exit"))[0] ?? EXIT.failed;
    } finally {
      process.off("SIGINT", forward).off("SIGTERM", forward);
      await this.#heal(links);
    }
  }

  async heal(names: readonly string[]): Promise<void> {
    const links = await this.#cutLinks(names);
    if (links.length === 0) print("no such link is cut");
    await this.#heal(links);
  }

  async #heal(links: readonly Link[]): Promise<void> {
    for (const link of links) {
      this.#links.heal(link);
      print(`healed ${describe(link)}`);
    }
    await this.#waitUntilReady();
  }

  /** Returns at once while a fault remains. */
  async #waitUntilReady(): Promise<void> {
    if (!(await this.#nodes()).every(isRunning) || (await this.#cutLinks([])).length > 0) return;
    await this.#waitFor("is not ready", (nodes) => {
      const down = nodes.find((node) => !isRunning(node));
      if (down) throw new Error(`${down.id} is down (${down.exit}); see the launcher's output`);
      return nodes.every(isReady) || undefined;
    });
    print("the cluster is ready");
  }

  async #waitFor<T>(problem: string, find: (nodes: readonly Node[]) => T | undefined): Promise<T> {
    const deadlineMs = performance.now() + WAIT_MS_MAX;
    for (;;) {
      const nodes = await this.#nodes();
      const found = find(nodes);
      if (found !== undefined) return found;
      if (performance.now() > deadlineMs)
        throw new Error(
          [`the cluster ${problem} after ${WAIT_MS_MAX / 1_000} s:`, ...tableOf(nodes)].join("\n"),
        );
      await sleep(POLL_MS);
    }
  }

  async #nodes(): Promise<Node[]> {
    const nodes = await findNodes(this.#dataDir);
    if (nodes.length === 0) throw new Error("the launcher has stopped");
    return Promise.all(nodes.map(probe));
  }

  /** The nodes that each name stands for. */
  async #resolve(names: readonly string[]): Promise<Node[][]> {
    const nodes = await this.#nodes();
    const regions = new Set(nodes.flatMap(({ region }) => region ?? []));
    const known = [
      ...nodes.map(({ id }) => id),
      ...regions,
      ...(regions.size === 0 || hasPrimaryRegion(nodes) ? ["leader", "primary"] : []),
    ];
    const unknown = names.find((name) => !known.includes(name));
    if (unknown !== undefined)
      throw new UsageError(`node: expected one of ${known.join(", ")}; got ${unknown}`);
    const resolve = async (name: string): Promise<Node[]> =>
      name === "leader" || name === "primary"
        ? [await this.#waitFor("has no leader", (all) => leaderOf(all, undefined))]
        : nodes.filter(({ id, region }) => name === id || name === region);
    return Promise.all(names.map(resolve));
  }

  /** All links, those between one name and the other nodes, or those between two names. */
  async #linksOf(names: readonly string[]): Promise<Link[]> {
    const nodes = await findNodes(this.#dataDir);
    const all = nodes.flatMap((a, at) => nodes.slice(at + 1).map((b): Link => [a, b]));
    if (names.length === 0) return all;
    const [near = [], far] = (await this.#resolve(names)).map((side) => side.map(({ id }) => id));
    const crosses = (from: string, to: string): boolean =>
      near.includes(from) && (far ? far.includes(to) : !near.includes(to));
    return all.filter(([a, b]) => crosses(a.id, b.id) || crosses(b.id, a.id));
  }

  async #cutLinks(names: readonly string[]): Promise<Link[]> {
    return (await this.#linksOf(names)).filter((link) => this.#links.isCut(link));
  }
}
