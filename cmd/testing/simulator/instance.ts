import {
  type AnyDefinition,
  ApplicationState,
} from "../../../pkg/state-machine/application-state.ts";
import { atVersion, FIRST_VERSION } from "../../../pkg/state-machine/at-version.ts";
import { runAtOnce } from "../../../pkg/state-machine/capture/steps.ts";
import type { Outcome } from "../../../pkg/state-machine/request-cache.ts";
import type { RunContext } from "./run-context.ts";
import { createSandbox, type Sandbox } from "./simulated-globals.ts";
import type { Step } from "./step.ts";

export type Definition = AnyDefinition<object>;

export const versionOf = ({ version }: Definition): number => version ?? FIRST_VERSION;

/** A state machine without replication. */
export class Instance {
  readonly #definition: Definition;
  readonly #sandbox: Sandbox;
  #state: ApplicationState<object>;
  #version: number;

  private constructor(
    definition: Definition,
    sandbox: Sandbox,
    version: number,
    snapshot?: Buffer,
  ) {
    const functions = atVersion(definition, version);
    this.#definition = definition;
    this.#sandbox = sandbox;
    this.#version = version;
    this.#state = sandbox(() =>
      snapshot
        ? ApplicationState.deserialize(functions, snapshot)
        : ApplicationState.initial(functions),
    );
  }

  static initial(
    { time, random, options }: RunContext,
    definition: Definition,
    offsetMs = 0,
  ): Instance {
    const clock = {
      wallMs: () => time.wallMs() + offsetMs,
      monotonicMs: () => time.monotonicMs() + offsetMs,
    };
    const sandbox = createSandbox(options.globals, clock, random.fork(`replay-${offsetMs}`));
    return new Instance(definition, sandbox, FIRST_VERSION);
  }

  migrateTo(version: number): this {
    if (version <= this.#version) return this;
    const step = { from: this.#version, to: version, isChecked: true };
    this.#state = this.#sandbox(() => this.#state.migrated(this.#definition, step));
    this.#version = version;
    return this;
  }

  apply(step: Step): Outcome {
    this.migrateTo(step.version);
    const info = { ...step, reportProgress: () => {} };
    return this.#sandbox(() => this.#state.apply(JSON.parse(step.command), info));
  }

  /** Describes a definition that returns new states, and has never changed one. */
  get reducerMistake(): string | undefined {
    const { findings } = this.#state;
    return findings?.hasChanged ? undefined : findings?.returnedState;
  }

  hash(): number {
    return this.#sandbox(() => this.#state.hash());
  }

  /** The instance that `definition` restores from a snapshot of this one. */
  restoredBy(definition: Definition): Instance {
    const snapshot = this.#sandbox(() => runAtOnce(this.#state.serialize()));
    return new Instance(definition, this.#sandbox, this.#version, snapshot);
  }
}

export function compareOutcomes(one: Outcome, other: Outcome): string | undefined {
  if (one.kind === other.kind && one.text === other.text) return undefined;
  return `the result differs (${one.text.slice(0, 100)} and ${other.text.slice(0, 100)})`;
}
