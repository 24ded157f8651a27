import { type Principal, USER_LIMITS } from "./principal.ts";

const NAMES_MAX = 1_000;
/** The key of tokens, and of the names beyond the limits. */
const OTHERS = "";

interface Admitted {
  readonly principal: Principal;
  /** Whether the leader confirmed that there had never been a user. */
  readonly isConfirmed: boolean;
}

/**
 * The names that clients have sent to a node with neither credentials nor users. They are
 * anonymous, but each name has its own principal, so that its connections can be closed.
 */
export class UncheckedNames {
  readonly #admitted = new Map<string, Admitted>();

  get(name: string | undefined): Principal | undefined {
    return this.#admitted.get(this.#keyOf(name))?.principal;
  }

  add(name: string | undefined, principal: Principal, isConfirmed: boolean): void {
    const key = this.#keyOf(name);
    if (!this.#admitted.has(key))
      this.#admitted.set(key, { principal, isConfirmed: isConfirmed && key !== OTHERS });
  }

  /** Removes the names that match, and those that may belong to a removed user. */
  remove(matches: (name: string) => boolean): readonly Principal[] {
    const removed = [...this.#admitted].filter(([name, one]) => !one.isConfirmed || matches(name));
    for (const [name] of removed) this.#admitted.delete(name);
    return removed.map(([, { principal }]) => principal);
  }

  #keyOf(name: string | undefined): string {
    if (name === undefined || name.length > USER_LIMITS.nameCharsMax) return OTHERS;
    return this.#admitted.has(name) || this.#admitted.size < NAMES_MAX ? name : OTHERS;
  }
}
