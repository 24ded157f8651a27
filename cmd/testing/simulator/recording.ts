import { isPromise } from "../../../pkg/base/built-ins.ts";
import { hashApplication } from "../../../pkg/state-machine/application-state.ts";
import { atVersion, FIRST_VERSION } from "../../../pkg/state-machine/at-version.ts";
import type {
  CommandContext,
  StateMachineDefinition,
} from "../../../pkg/state-machine/definition.ts";
import { type Definition, versionOf } from "./instance.ts";
import type { RunContext } from "./run-context.ts";
import type { Sandbox } from "./simulated-globals.ts";
import type { Step } from "./step.ts";

interface RecordedSnapshot {
  readonly snapshot: unknown;
  readonly history: Step[];
}

/**
 * Records each replica's history: the sequence of commands that produced its state. The history is
 * stored in snapshots, so it stays exact across any number of crashes and snapshot transfers.
 */
export class Recording {
  readonly #context: RunContext;
  readonly #histories = new WeakMap<object, Step[]>();
  #latest: readonly Step[] = [];

  constructor(context: RunContext) {
    this.#context = context;
  }

  /** The history of the replica that applied a command most recently. */
  get latest(): readonly Step[] {
    return this.#latest;
  }

  historyOf(state: object): Step[] {
    return this.#histories.get(state) ?? [];
  }

  /**
   * Wraps the application's state machine for one node, adding the history and the invariant check.
   */
  instrument(
    node: string,
    machine: Definition,
    sandbox: Sandbox,
  ): StateMachineDefinition<object, unknown, unknown, RecordedSnapshot, CommandContext> {
    const check = (state: object, version: number, after: string): void => {
      if (this.#context.options.invariant === undefined) return;
      const hash = (): number => hashApplication(atVersion(machine, version), state, true);
      const before = hash();
      this.#checkInvariant(node, state, version, after);
      if (hash() === before) return;
      const description = `the invariant changed the state after ${after}; a read must copy what it sorts or changes`;
      this.#context.fail("invariant", description);
    };
    const migrate = (before: object, version: number): unknown => {
      const returned = sandbox(() => machine.migrate?.(before, version));
      const state = typeof returned === "object" && returned !== null ? returned : before;
      this.#histories.set(state, this.historyOf(before));
      sandbox(() => check(state, version, `the migration to version ${version}`));
      return returned;
    };
    return {
      version: versionOf(machine),
      ...(versionOf(machine) > FIRST_VERSION && { migrate }),
      ...(machine.commands && { commands: machine.commands }),
      ...(machine.errors && { errors: machine.errors }),
      ...(machine.validate && { validate: machine.validate }),
      initial: () => sandbox(() => machine.initial()),
      apply: (state, command, context) => {
        const { reject: _reject, reportProgress: _reportProgress, ...info } = context;
        const step = { ...info, command: JSON.stringify(command) };
        const history = this.historyOf(state);
        history.push(step);
        this.#histories.set(state, history);
        this.#latest = history;
        try {
          return sandbox(() => machine.apply(state, command, context));
        } finally {
          sandbox(() => check(state, step.version, describeStep(step)));
        }
      },
      snapshot: (state, version) => ({
        snapshot: sandbox(() =>
          machine.snapshot ? atVersion(machine, version).snapshot?.(state) : state,
        ),
        history: this.historyOf(state),
      }),
      restore: ({ snapshot, history }, version) => {
        const state = sandbox(() =>
          machine.restore ? atVersion(machine, version).restore?.(snapshot) : snapshot,
        );
        if (typeof state === "object" && state !== null) this.#histories.set(state, history);
        return state as object;
      },
      ...(machine.digest && {
        digest: (state, version) => sandbox(() => atVersion(machine, version).digest?.(state)),
      }),
    };
  }

  #checkInvariant(node: string, state: object, version: number, after: string): void {
    const context = this.#context;
    const failed = () => `the invariant failed on node ${node} after ${after}`;
    try {
      const verdict = context.options.invariant?.(state, version);
      if (verdict === false) context.fail("invariant", failed());
      if (isPromise(verdict)) {
        verdict.catch(() => {});
        context.fail("exception", "the invariant must be synchronous");
      }
    } catch (error) {
      context.fail("invariant", `${failed()}: ${(error as Error)?.message ?? error}`, error);
    }
  }
}

export function describeStep({ index, command }: Step): string {
  return `entry ${index}, ${command.slice(0, 200)}`;
}
