/** The oracle is what clients were told, and the states that a plain disk has gone through. */

export class Oracle {
  readonly violations = new Set<string>();
  /** Every state of a leader's disk, after each system call of an application. */
  readonly #states = ["rows=none"];
  /** The same, without the database. */
  readonly #plainStates = new Set([""]);
  #told = 0;

  /** @returns its number, for `tell` */
  record(state: string): number {
    if (state !== this.#states.at(-1)) this.#states.push(state);
    this.#plainStates.add(state.replace(/ ?rows=.*/, ""));
    return this.#states.length - 1;
  }

  /** A client has learned of this state, so no earlier one may return. */
  tell(number: number): void {
    this.#told = Math.max(this.#told, number);
  }

  isKnown(state: string): boolean {
    return this.#states.lastIndexOf(state) >= this.#told;
  }

  /** The log has these files. Its database is checked only at a start, which lets SQLite read it. */
  checkCut(files: string): void {
    if (!this.#plainStates.has(files)) this.violations.add(`no state of the disk: logged ${files}`);
  }

  /** An instance starts on this state. */
  checkStart(state: string): void {
    const number = this.#states.lastIndexOf(state);
    const found = `found ${state}; told ${this.#states[this.#told]}`;
    if (number < 0) this.violations.add(`no state of the disk: ${found}`);
    else if (number < this.#told) this.violations.add(`acknowledged change missing: ${found}`);
  }
}
