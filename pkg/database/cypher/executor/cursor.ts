import type { ExecutionState } from "./state.ts";

/** The cursor has no more rows. */
export const END = 0;
/** The statement's row holds the cursor's next row. */
export const ROW = 1;
/** No row yet. The caller may cancel, yield the thread or commit a batch, and then calls again. */
export const PAUSE = 2;

export type Signal = typeof END | typeof ROW | typeof PAUSE;
export type Signals = Generator<typeof ROW | typeof PAUSE, void, void>;
export type Pauses<T = void> = Generator<typeof PAUSE, T, void>;

/** An operator of one execution. It writes only its own slots, and leaves them until its next call. */
export interface Cursor {
  /** Starts from the beginning, as a subquery does for each outer row. */
  open(): void;
  next(): Signal;
}

export type Operator = (input: Cursor, run: ExecutionState) => Cursor;

/** Yields the enclosing row once. */
export function argument(): Cursor {
  let isDone = false;
  return {
    open() {
      isDone = false;
    },
    next() {
      if (isDone) return END;
      isDone = true;
      return ROW;
    },
  };
}

/**
 * Yields any number of rows for each input row.
 * @param start - called for each input row; false if that row yields nothing
 * @param advance - called until it returns `END`
 */
export function flatMap(input: Cursor, start: () => boolean, advance: () => Signal): Cursor {
  let isActive = false;
  return {
    open() {
      isActive = false;
      input.open();
    },
    next() {
      for (;;) {
        if (isActive) {
          const signal = advance();
          if (signal !== END) return signal;
          isActive = false;
        }
        const signal = input.next();
        if (signal !== ROW) return signal;
        isActive = start();
      }
    },
  };
}

/** An operator written as one generator over all of its input. Its `finally` blocks always run. */
export function generated(body: (input: Cursor, run: ExecutionState) => Signals): Operator {
  return (input, run) => {
    let signals: Signals | undefined;
    run.cleanups.push(() => signals?.return());
    return {
      open() {
        signals?.return();
        signals = undefined;
        input.open();
      },
      next() {
        signals ??= body(input, run);
        return signals.next().value ?? END;
      },
    };
  };
}

/** An operator written as a generator that runs for each input row. */
export function perRow(body: (run: ExecutionState) => Signals): Operator {
  return generated(function* (input, run) {
    for (let signal = input.next(); signal !== END; signal = input.next()) {
      if (signal === PAUSE) yield PAUSE;
      else yield* body(run);
    }
  });
}

/** Calls `onRow` for every row of an open cursor, until it returns false. */
export function* drain(input: Cursor, onRow: () => unknown): Pauses {
  while (consume(input, onRow) === PAUSE) yield PAUSE;
}

/** The loop is outside the generator, where V8 optimizes it better. */
function consume(input: Cursor, onRow: () => unknown): Signal {
  for (;;) {
    const signal = input.next();
    if (signal !== ROW) return signal;
    if (onRow() === false) return END;
  }
}

/** Like `drain`, inside an expression, where a pause can only check for cancellation. */
export function drainNow(input: Cursor, run: ExecutionState, onRow: () => unknown): void {
  while (consume(input, onRow) === PAUSE) run.context.checkCancelled?.();
}
