/** Keeps the end of each node's log, so that a failed test can print it. */

import type { ChildProcess } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import { formatWithOptions } from "node:util";

const SOURCES_MAX = 12;
const LINES_MAX = 60;
const LINE_LENGTH_MAX = 600;

interface Tail {
  readonly name: string;
  readonly records: (readonly unknown[])[];
}

/** In the order of their last output. */
const tails = new Set<Tail>();

/** Returns a function that records values, which are formatted only if a test fails. */
export function logTail(name: string): (values: readonly unknown[]) => void {
  const tail: Tail = { name, records: [] };
  return (values) => {
    if (tail.records.push(values) > LINES_MAX) tail.records.shift();
    tails.delete(tail);
    tails.add(tail);
    if (tails.size > SOURCES_MAX) tails.delete(tails.values().next().value as Tail);
  };
}

/** Returns the recorded logs as text, and forgets them. */
export function takeLogs(): string {
  const sections = [...tails].flatMap(({ name, records }) => [
    `--- log of ${name}`,
    ...records
      .splice(0)
      .flatMap((values) =>
        formatWithOptions({ breakLength: Infinity }, ...values)
          .trimEnd()
          .split("\n"),
      )
      .slice(-LINES_MAX),
  ]);
  tails.clear();
  return sections.map((line) => `${line.slice(0, LINE_LENGTH_MAX)}\n`).join("");
}

subscribe("child_process", (message) => {
  const child = (message as { process: ChildProcess }).process;
  child.once("spawn", () => {
    // A listener would start a stream that its test reads later, or blocks on purpose.
    if (!child.stderr?.readableFlowing) return;
    const append = logTail(`process ${child.pid}: ${child.spawnargs.join(" ")}`);
    child.stderr.on("data", (chunk) => append([String(chunk)]));
  });
});
