const inspect = Symbol.for("nodejs.util.inspect.custom");

/** Prints, serializes and inspects as `(set)`; only `reveal` returns the value. */
export class Secret {
  readonly #value: string;

  constructor(value: string) {
    this.#value = value;
  }

  reveal(): string {
    return this.#value;
  }

  toString(): string {
    return "(set)";
  }

  toJSON(): string {
    return "(set)";
  }

  [inspect](): string {
    return "(set)";
  }
}
