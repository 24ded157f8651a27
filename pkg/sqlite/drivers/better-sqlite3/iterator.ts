import { fileReplaced } from "../replica-file.ts";
import type { Handle } from "./handle.ts";

type Rows = IterableIterator<unknown>;

interface CursorDeps {
  readonly handle: Handle;
  /** An iterator of the local reader, or a function that runs the statement on the node. */
  readonly source: Rows | (() => unknown[]);
  onStart(): void;
  onEnd(): void;
}

/** The rows of a running `iterate()`. */
export class Cursor {
  readonly #deps: CursorDeps;
  /** Defined while the rows come from the local reader. */
  #local: Rows | undefined;
  #buffered: Rows | undefined;
  /** Thrown after the buffered rows. */
  #failure: { readonly error: unknown } | undefined;
  #phase: "new" | "started" | "ended" = "new";

  constructor(deps: CursorDeps) {
    this.#deps = deps;
    deps.handle.iterators.add(this);
    if (typeof deps.source === "function") return;
    this.#local = deps.source;
    deps.handle.connection.reader.dependents.add(this.#abort);
  }

  next(): IteratorResult<unknown> {
    this.#deps.handle.checkNotBusy();
    try {
      if (this.#phase === "new") this.#start();
      const step =
        this.#phase === "ended" ? undefined : this.#deps.handle.exclusively(() => this.#step());
      return step === undefined || step.done ? this.return() : step;
    } catch (error) {
      this.return();
      throw error;
    }
  }

  return(): IteratorResult<unknown> {
    this.#deps.handle.checkNotBusy();
    if (this.#phase !== "ended") this.#deps.onEnd();
    this.#phase = "ended";
    this.#detach();
    this.#deps.handle.iterators.delete(this);
    return { value: undefined, done: true };
  }

  /** Reads the remaining rows of the local reader into memory. */
  buffer(): void {
    if (this.#local === undefined) return;
    const rows: unknown[] = [];
    try {
      for (let step = this.#step(); step?.done === false; step = this.#step())
        rows.push(step.value);
    } catch (error) {
      this.#failure = { error };
    }
    this.#detach();
    this.#buffered = rows.values();
  }

  #start(): void {
    const { source, onStart } = this.#deps;
    this.#phase = "started";
    onStart();
    if (typeof source === "function") this.#buffered = source().values();
  }

  #step(): IteratorResult<unknown> | undefined {
    const { connection } = this.#deps.handle;
    if (this.#local !== undefined) {
      const step = connection.node.file.hold() && connection.thenLeave(() => this.#local?.next());
      if (!step) throw fileReplaced();
      return step;
    }
    const step = this.#buffered?.next();
    if (step?.done !== false && this.#failure !== undefined) throw this.#failure.error;
    return step;
  }

  readonly #abort = (): void => {
    this.#failure = { error: fileReplaced() };
    this.#detach();
  };

  #detach(): void {
    this.#local?.return?.();
    this.#local = undefined;
    this.#deps.handle.connection.reader.dependents.delete(this.#abort);
  }
}

/** The application's view of a `Cursor`. */
export class StatementIterator implements Rows {
  readonly statement: object;
  readonly #cursor: Cursor;

  constructor(statement: object, cursor: Cursor) {
    this.statement = statement;
    if (!(cursor instanceof Cursor)) throw new TypeError("Disabled constructor");
    this.#cursor = cursor;
  }

  next(): IteratorResult<unknown> {
    return this.#cursor.next();
  }

  return(): IteratorResult<unknown> {
    return this.#cursor.return();
  }

  [Symbol.iterator](): this {
    return this;
  }
}
