import type { NodeId } from "../../../pkg/base/index.ts";
import { ReplicationError } from "../../../pkg/replication/index.ts";
import type { SeededRandom } from "../../support/index.ts";
import type { Cluster } from "./cluster.ts";
import { addressOf, type Machine } from "./machine.ts";
import { FAULTS, type Fault } from "./swarm.ts";

/** Injects faults and admin commands at random times until it is stopped. */
export class FaultInjector {
  /** Number of injections of each fault. */
  readonly hits: Record<Fault, number>;
  /** Admin command counts by action and outcome. */
  readonly commandCounts = new Map<string, number>();
  readonly #cluster: Cluster;
  readonly #random: SeededRandom;
  readonly #weighted: readonly Fault[];
  #over = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#random = cluster.random.fork("trouble");
    const { faults } = cluster.swarm;
    this.#weighted = FAULTS.flatMap((fault) => new Array<Fault>(faults[fault]).fill(fault));
    this.hits = Object.fromEntries(FAULTS.map((fault) => [fault, 0])) as Record<Fault, number>;
  }

  start(): void {
    this.#scheduleNext();
  }

  stop(): void {
    this.#over = true;
  }

  #scheduleNext(): void {
    const { time, swarm } = this.#cluster;
    const { electionMs } = swarm.timing;
    time.after(this.#random.between(electionMs / 4, 2 * electionMs), () => {
      if (this.#over) return;
      const fault = this.#random.pick(this.#weighted);
      this.hits[fault] += 1;
      this.#inject(fault, this.#pickMachine());
      this.#scheduleNext();
    });
  }

  /** Picks a machine, biased toward the leader because its faults matter most. */
  #pickMachine(): Machine {
    const leader = this.#cluster.leader()?.machine;
    if (leader !== undefined && this.#random.chance(2, 5)) return leader;
    return this.#random.pick([...this.#cluster.machines.values()]);
  }

  /** Runs `run` after a random delay, unless the process has changed or the faults have ended. */
  #later(machine: Machine, run: () => void): void {
    const { time, swarm } = this.#cluster;
    const { process } = machine;
    const ms = this.#random.between(10, 4 * swarm.timing.electionMs);
    time.after(ms, () => {
      if (machine.process === process && !this.#over) run();
    });
  }

  #inject(fault: Fault, machine: Machine): void {
    const { network } = this.#cluster;
    const { disk, process } = machine;
    if (fault === "power_cut") machine.end("power");
    else if (fault === "power_cut_of_all") this.#powerCutOfAll();
    else if (fault === "kill") machine.end("kill");
    else if (fault === "shutdown") this.#shutdown(machine);
    else if (fault === "restart") this.#restart();
    else if (fault === "cut") this.#cut();
    else if (fault === "heal") this.#cluster.healLinks();
    else if (fault === "reset") network.reset(machine.id, this.#pickMachine().id);
    else if (fault === "slow_link") this.#slowLink(machine.id);
    else if (fault === "pause") {
      machine.pause();
      this.#later(machine, () => machine.resume());
    } else if (fault === "slow_disk") {
      disk.syncDelayMs = this.#random.pick([0, 5, 50, 200]);
    } else if (fault === "hung_disk") {
      machine.hold("hung_disk");
      this.#later(machine, () => machine.release("hung_disk"));
    } else if (fault === "failed_sync" || fault === "full_disk") {
      if (process === undefined) return;
      process.mayFail = true;
      if (fault === "failed_sync") disk.failNextSync("EIO");
      else disk.failNextWrite("ENOSPC");
    } else if (fault === "clock_step")
      machine.stepWall(this.#random.between(-3_600_000, 3_600_000));
    else if (fault === "members") this.#changeMembers();
    else if (fault === "wipe") this.#wipe(machine);
    else
      this.#sendCommand(fault === "transfer" ? "transfer leadership" : "step down", this.#target());
  }

  #powerCutOfAll(): void {
    for (const machine of this.#cluster.machines.values()) machine.end("power");
  }

  #restart(): void {
    for (const machine of this.#cluster.machines.values()) machine.boot();
  }

  #shutdown(machine: Machine): void {
    const { process } = machine;
    if (process === undefined || process.stopping || !process.started) return;
    process.stopping = true;
    const end = () => {
      if (machine.process === process) machine.end("kill");
    };
    process.client.shutdown().then(end, (error: Error) => {
      if (!process.mayFail && machine.process === process) {
        this.#cluster.violations.add(`${machine.id} did not stop: ${error.message}`);
      }
      end();
    });
  }

  #cut(): void {
    const { network } = this.#cluster;
    const ids = [...this.#cluster.machines.keys()];
    const one = this.#pickMachine().id;
    const other = this.#random.pick(ids);
    const shape = this.#random.below(6);
    const halves = new Map(ids.map((id) => [id, this.#random.chance(1, 2)]));
    for (const from of ids) {
      for (const to of ids) {
        if (from === to) continue;
        const isolated = from === one || to === one;
        const cut =
          (shape === 0 && isolated) ||
          (shape === 1 && from === one) ||
          (shape === 2 && to === one) ||
          (shape === 3 && halves.get(from) !== halves.get(to)) ||
          (shape === 4 && isolated && (from === other || to === other)) ||
          (shape === 5 && isolated && this.#random.chance(1, 2));
        if (cut) network.setLink(from, to, { cut: true });
      }
    }
  }

  #slowLink(id: NodeId): void {
    const delayMsMax = this.#random.pick([50, 400]);
    const bytesPerMs = this.#random.pick([0, 20]);
    for (const other of this.#cluster.machines.keys()) {
      if (other !== id) this.#cluster.slowLink(id, other, { delayMsMax, bytesPerMs });
    }
  }

  /** Wipes one disk at a time, since Raft cannot survive the loss of a majority. */
  #wipe(machine: Machine): void {
    const voters = this.#cluster.membership()?.voters.length ?? 0;
    if (voters >= 3 && this.#cluster.isSettled()) machine.wipe();
  }

  #target(): { readonly target?: string } {
    return this.#random.chance(1, 2) ? {} : { target: this.#pickMachine().id };
  }

  #changeMembers(): void {
    const { machines } = this.#cluster;
    // Until a wiped voter is replaced, removing another could lose committed entries.
    if (!this.#cluster.isSettled()) return;
    const id = this.#random.pick([...machines.keys()]);
    const node = { node_id: id };
    const action = this.#random.pick(["add member", "remove member", "promote"]);
    const learner = this.#random.chance(1, 4);
    const args = action === "add member" ? { ...node, address: addressOf(id), learner } : node;
    this.#sendCommand(action, args);
  }

  #sendCommand(action: string, args: { readonly [name: string]: string | boolean }): void {
    const processes = this.#cluster.processes().filter(({ started }) => started);
    if (processes.length === 0) return;
    const { client } = this.#random.pick(processes);
    const count = (outcome: string) => {
      const key = `${action}: ${outcome}`;
      this.commandCounts.set(key, (this.commandCounts.get(key) ?? 0) + 1);
    };
    client.order(action, args).then(
      () => count("done"),
      (error: unknown) => {
        count(error instanceof ReplicationError ? error.code : String(error));
        if (error instanceof ReplicationError) return;
        this.#cluster.violations.add(`${action} ended in ${String(error)}`);
      },
    );
  }
}
