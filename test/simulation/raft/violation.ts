/** A safety or liveness property was violated. */
export class Violation extends Error {
  override readonly name = "Violation";
}

/**
 * Stores the first violation until the harness checks for it. Thrown on the spot, it would be
 * caught by the node under test.
 */
export class Violations {
  #first: Violation | undefined;

  add(text: string): void {
    this.#first ??= new Violation(text);
  }

  /** @throws Violation if one was recorded */
  check(): void {
    if (this.#first !== undefined) throw this.#first;
  }
}
