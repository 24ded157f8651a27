import type { Awaitable, Position } from "../../base/index.ts";
import type { ComparableContent } from "./content.ts";
import type { RegionLog } from "./regions.ts";
import {
  OPTIONAL_METHODS,
  type SnapshotReader,
  type StateMachine,
  type StateMachineMethod,
} from "./state-machine.ts";

/** Every method of `StateMachine`, including the optional ones. */
export type StateMachineMethods = Required<Pick<StateMachine, StateMachineMethod>>;

const DEFAULT_RESULTS: Readonly<Record<StateMachineMethod, unknown>> = {
  applyBatch: undefined,
  getWALPosition: undefined,
  durablePosition: undefined,
  flush: undefined,
  digest: undefined,
  snapshot: undefined,
  restore: undefined,
  close: undefined,
  ...OPTIONAL_METHODS,
};

/** Calls a method. An optional method that the state machine lacks returns its default result. */
export function callMethod(
  machine: StateMachine,
  method: StateMachineMethod,
  args: readonly unknown[],
): unknown {
  const implementation = machine[method];
  if (implementation) return Reflect.apply(implementation, machine, args);
  if (method in OPTIONAL_METHODS) return DEFAULT_RESULTS[method];
  throw new TypeError(`${method} is not a function`);
}

/**
 * Adds each `StateMachine` method that `target` does not define, as a call of `forward`. All
 * decorators and proxies are built with it, so none of them can omit a method.
 * @param target - an object, or the prototype of a class
 */
export function forwardMethods<Target extends object>(
  target: Target,
  forward: (method: StateMachineMethod, args: readonly unknown[], self: Target) => unknown,
): Target & Omit<StateMachineMethods, keyof Target> {
  for (const method of Object.keys(DEFAULT_RESULTS) as StateMachineMethod[]) {
    if (method in target) continue;
    Reflect.set(target, method, function (this: Target, ...args: unknown[]): unknown {
      return forward(method, args, this);
    });
  }
  return target as Target & StateMachineMethods;
}

export interface ForwardingStateMachine extends StateMachine {}

/**
 * Base class for state machine decorators. It forwards calls to the wrapped state machine through
 * `invoke`, which subclasses implement. Optional properties that the wrapped one lacks stay
 * undefined, because replication enables features according to their presence.
 */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: forwardMethods defines the methods
export abstract class ForwardingStateMachine {
  static {
    forwardMethods(ForwardingStateMachine.prototype, (method, args, self) =>
      self.invoke(method, () => callMethod(self.inner, method, args)),
    );
  }

  readonly applyAheadMax: number;
  readonly content: ComparableContent | undefined;
  readonly regions: RegionLog | undefined;
  protected readonly inner: StateMachine;

  constructor(inner: StateMachine) {
    this.inner = inner;
    this.applyAheadMax = inner.applyAheadMax ?? 1;
    this.content = inner.content;
    this.regions = inner.regions;
  }

  protected abstract invoke<T>(method: StateMachineMethod, call: () => Awaitable<T>): Awaitable<T>;

  get lost(): string | undefined {
    return this.inner.lost;
  }

  async snapshot(): Promise<SnapshotReader> {
    return this.invoke("snapshot", () => this.inner.snapshot());
  }

  async restore(chunks: AsyncIterable<Uint8Array>, expected?: Position): Promise<Position> {
    return this.invoke("restore", () => this.inner.restore(chunks, expected));
  }
}
