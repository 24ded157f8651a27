import { expect } from "vitest";
import { describeError } from "../../../cmd/nornicd/describe-error.ts";
import { environmentName, SETTING_NAMES } from "../../../pkg/config/settings.ts";
import { rejoin } from "../../../pkg/data-dir/rejoin.ts";
import { ReplicationError } from "../../../pkg/replication/index.ts";
import type { RemedyCommand } from "../../../pkg/replication/problem.ts";
import type { AdminAction } from "../../../pkg/replication/requests.ts";
import type { Deployment } from "./deployment.ts";
import { DIRECTORIES } from "./layout.ts";
import type { Machine } from "./machine.ts";
import { readCommands } from "./read-commands.ts";
import { recover } from "./snapshots.ts";
import { findDisorder, observe } from "./status.ts";

const ROUNDS_MAX = 16;
/** How long the operator watches the status before each command. */
const PATIENCE_MS = 4_000;
/** How many times in a row the operator follows the hint of a refused command. */
const REFUSALS_MAX = 2;

/** An operator who knows the intended settings, and otherwise only what the nodes print. */
export class Operator {
  readonly #deployment: Deployment;
  /** Decides the hints whose condition is that data is lost. */
  readonly #areDisksLost: boolean;

  constructor(deployment: Deployment, disks: "intact" | "lost") {
    this.#deployment = deployment;
    this.#areDisksLost = disks === "lost";
  }

  /** Follows one hint at a time, until the deployment works again. */
  async restoreService(): Promise<void> {
    const { world, machines } = this.#deployment;
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      const patienceMs = round === 0 ? 0 : PATIENCE_MS;
      if (!(await world.waitOut(patienceMs, () => findDisorder(this.#deployment)))) return;
      // When all regions have removed each other, none knows another, and only the logs tell.
      const isDissolved = machines.every(
        ({ staleSettings }) => staleSettings.NORNICDB_CLUSTER_REMOTE_REGIONS === "",
      );
      for (const machine of world.random.shuffle(machines)) {
        const status = (await messagesOf(machine)).join("; ");
        const message = status === "" && isDissolved ? machine.removalWarning : status;
        machine.trace(`REPORTS ${message}`);
        if (await this.#follow(machine, message, REFUSALS_MAX)) break;
      }
    }
  }

  /** @returns whether anything was changed */
  async #follow(source: Machine, message: string, refusalsLeft: number): Promise<boolean> {
    const { world, machines } = this.#deployment;
    if (await this.#correctSettings(source, message)) return true;
    const namesOf = ({ name, config }: Machine): string[] => [name, config.region.id ?? name];
    for (const hint of readCommands(message, machines.flatMap(namesOf))) {
      // The condition of a readmission is that the region runs again, as all do by now.
      const presumesLoss = hint.isConditional && hint.name !== "region readmit";
      if (presumesLoss && !this.#areDisksLost) continue;
      if (!this.#areDisksLost && (hint.name === "recover" || hint.args.includes("--force")))
        world.violate("wrong hint", `no disk is lost, but ${source.name} says: ${message}`);
      const target = machines.find((one) => namesOf(one).includes(hint.place ?? "")) ?? source;
      const refusal = await this.#run(target, hint);
      if (refusal === undefined) {
        world.tags.add(`command: ${hint.name}`);
        return true;
      }
      if (refusalsLeft > 0 && (await this.#follow(target, refusal, refusalsLeft - 1))) return true;
    }
    return false;
  }

  /** Compares the settings that a message names with the intended ones, on every node. */
  async #correctSettings(source: Machine, message: string): Promise<boolean> {
    const { world, machines } = this.#deployment;
    const words = new Set(message.match(/\w+(\.\w+)*/g));
    const named = SETTING_NAMES.filter(
      (name) => words.has(name) || words.has(environmentName(name)),
    ).map(environmentName);
    const isNamed = ({ staleSettings }: Machine): boolean =>
      named.some((name) => name in staleSettings);
    const stale = (source.process ? machines : [source]).filter(isNamed);
    for (const machine of stale) {
      machine.trace("GETS the intended settings");
      world.tags.add("command: correct a setting");
      await machine.stop("shutdown");
      machine.staleSettings = {};
      await machine.start();
    }
    return stale.length > 0;
  }

  /** @returns the message with which the command was refused */
  async #run(machine: Machine, hint: RemedyCommand): Promise<string | undefined> {
    const { name: command, args } = hint;
    const [name, address] = args.filter((word) => !word.startsWith("--"));
    const leader = this.#deployment.groupOf(machine).find(({ isLeader }) => isLeader);
    switch (command) {
      case "rejoin":
        return void (await rejoinNode(this.#deployment, machine));
      case "recover":
        if (hint.isConditional && leader !== undefined) return "a majority is left";
        return void (await recoverNode(this.#deployment, await this.#newestBeside(machine)));
      case "member add":
        return admin(leader ?? machine, "add member", { node_id: name, address });
      case "promote":
        return admin(machine, "promote", { force: args.includes("--force") });
      case "region readmit":
        return admin(machine, "readmit region", { region: name });
      case "region rejoin":
        return admin(machine, "rejoin region", { ...(name && { from: name }), confirm: true });
      default:
        return `no fault of this simulation calls for ${command}`;
    }
  }

  /** The dry run of `recover` says to compare the logs. */
  async #newestBeside(machine: Machine): Promise<Machine> {
    if (machine.process === undefined) return machine;
    const group = this.#deployment.groupOf(machine);
    const [newest] = (await observe(this.#deployment))
      .filter((one) => group.includes(one.machine))
      .sort((a, b) => b.health.lastIndex - a.health.lastIndex);
    return newest?.machine ?? machine;
  }
}

/** What `nornicctl status` shows, or the error with which the node exited. */
export async function messagesOf({ process, failure }: Machine): Promise<readonly string[]> {
  if (process === undefined) return failure === undefined ? [] : [failure];
  const {
    reason,
    regions = [],
    backup,
    faultTolerance,
    problems = [],
  } = await process.replicator.health();
  // An operator must read in a remedy's text the command that `doctor` would run.
  for (const { text, command } of problems.map(({ remedy }) => remedy)) {
    if (command === undefined) continue;
    expect(readCommands(text, command.place ? [command.place] : [])).toEqual([
      { isConditional: false, ...command },
    ]);
  }
  const messages = [
    reason,
    ...regions.map((one) => one.reason),
    backup?.error,
    faultTolerance?.remedy,
  ];
  return messages.filter((message) => typeof message === "string");
}

/** @returns the message with which the command was refused */
export async function admin(
  machine: Machine,
  action: AdminAction,
  args: object = {},
): Promise<string | undefined> {
  if (machine.process === undefined) return `${machine.name} is not running`;
  machine.trace(`RUNS ${action} ${JSON.stringify(args)}`);
  try {
    await machine.process.replicator.order(action, args as never, { timeoutMs: 5_000 });
    return undefined;
  } catch (error) {
    if (!(error instanceof ReplicationError)) throw error;
    machine.trace(`REFUSES the command: ${describeError(error)}`);
    return describeError(error);
  }
}

export async function rejoinNode({ world }: Deployment, machine: Machine): Promise<void> {
  await machine.stop("shutdown");
  machine.trace("RUNS rejoin --yes");
  await rejoin(DIRECTORIES, { fileSystem: machine.disk, clock: world.time, random: world.random });
  // The store is not on the simulated disk, so the command cannot move it.
  const { replication, store } = await machine.image();
  const kept = `${DIRECTORIES.dataDir}/aside-${world.stores.length}`;
  const moved = [...store].map(([name, bytes]) => [`${kept}-${name}`, bytes] as const);
  await machine.mount({ replication: new Map([...replication, ...moved]), store: new Map() });
  await machine.start();
}

export async function recoverNode({ world }: Deployment, machine: Machine): Promise<void> {
  await machine.stop("shutdown");
  machine.trace("RUNS recover --yes");
  await recover(world, machine);
  await machine.start();
}
