import { silentLogger } from "../../../pkg/runtime/index.ts";
import type { Deployment, Member } from "../slowness/deployment.ts";

/** Runs a leader task in every process, and checks that no two of one group overlap. */
export class TaskChecker {
  readonly #deployment: Deployment;
  readonly #signals = new Map<Member["system"], AbortSignal>();

  constructor(deployment: Deployment) {
    this.#deployment = deployment;
  }

  /** Whether every group runs exactly one task. */
  get isSettled(): boolean {
    return this.#deployment.layout.groups.every((group) => this.#running(group).length === 1);
  }

  /** Call after each start of the member's process. */
  add({ name, group, release, replicator, system }: Member): void {
    const { trace } = this.#deployment;
    new release.LeaderTasks(replicator, { timers: system!.timers, logger: silentLogger }).add(
      ({ signal }) => {
        trace?.(`TASK of ${name} starts`);
        signal.addEventListener("abort", () => trace?.(`TASK of ${name} is aborted`));
        for (const other of this.#running(group))
          this.#deployment.violate("leader tasks", `${name} starts its task beside ${other.name}`);
        this.#signals.set(system, signal);
      },
    );
  }

  /** A suspended process cannot abort its task, so it does not count. */
  #running(group: Member["group"]): readonly Member[] {
    return this.#deployment
      .membersOf(group)
      .filter(({ isRunning, system }) => isRunning && this.#signals.get(system)?.aborted === false);
  }
}
