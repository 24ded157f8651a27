import type { World } from "../world.ts";

/** The writes that a state has applied, oldest first. */
export type Order = readonly string[];

export interface Call {
  /** Undefined for a read. */
  readonly write: string | undefined;
  readonly node: string;
  readonly startMs: number;
  readonly endMs: number;
}

export interface Success extends Call {
  /** The state that the call has read, or produced. */
  readonly order: Order;
  /** The recovery whose leader answered, counted from 1; 0 for the original Raft group. */
  readonly era: number;
}

const isPrefix = (a: Order, b: Order): boolean => a.every((id, at) => id === b[at]);

export const describeCall = ({ write = "a read", node, startMs, endMs }: Call): string =>
  `${write} on ${node}, from ${Math.round(startMs)} to ${Math.round(endMs)} ms`;

/** The clients' calls and outcomes. The state is a list, so a result shows its whole past. */
export class Journal {
  readonly issued: string[] = [];
  readonly successes: Success[] = [];
  readonly failures: (Call & { readonly error: string })[] = [];
  readonly #orders: string[] = [];

  /** Abbreviates an order to a number, which a write returns as its result. */
  intern(order: Order): number {
    const at = this.#orders.lastIndexOf(order.join());
    return at >= 0 ? at : this.#orders.push(order.join()) - 1;
  }

  orderOf(result: unknown): Order {
    return (this.#orders[result as number] as string).split(",");
  }

  get acknowledged(): string[] {
    return this.successes.flatMap(({ write }) => write ?? []);
  }

  /** Each era must be linearizable, and the one that was kept must lead to the final state. */
  check(world: World, final: Order, keptEra: number): void {
    const calls = this.successes.toSorted((a, b) => a.order.length - b.order.length);
    for (const [at, call] of calls.entries()) {
      const later = calls.slice(at + 1).filter(({ era }) => era === call.era);
      const next = later[0]?.order ?? (call.era === keptEra ? final : call.order);
      if (!isPrefix(call.order, next))
        world.violate(
          "mixture",
          `${describeCall(call)} saw a state that its era does not continue`,
        );
      const missed = later.find(
        ({ endMs, order }) => endMs < call.startMs && order.length > call.order.length,
      );
      if (missed !== undefined)
        world.violate("mixture", `${describeCall(call)} is ordered before ${describeCall(missed)}`);
    }
  }
}
