import { readFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import type { SimSystem } from "../../../pkg/simulation/sim-machine.ts";

const ZERO = {
  calls: 0,
  socketWrites: 0,
  wireBytes: 0,
  fileWrites: 0,
  diskBytes: 0,
  syncs: 0,
  jsonCharacters: 0,
};
export type Counts = typeof ZERO;

export interface Work {
  readonly counts: Counts;
  readonly callsByFile: ReadonlyMap<string, number>;
}

// biome-ignore lint/suspicious/noExplicitAny: wraps methods of any signature
function afterEachCall(target: any, method: string, observe: (...values: any[]) => unknown): void {
  const inner = target[method];
  target[method] = (...args: unknown[]) => {
    const result = inner.apply(target, args);
    observe(result, ...args);
    return result;
  };
}

/**
 * Counts the work of the production code in this process. The program must be one esbuild bundle,
 * and V8's optimizers must be off, because optimized code does not count its calls.
 */
export class Counters {
  readonly #session = new Session();
  /** esbuild precedes the code of each source file with a comment that holds its path. */
  readonly #sources = [
    ...readFileSync(new URL(import.meta.url), "utf8").matchAll(/^\/\/ (\S+\.ts)$/gm),
  ];
  #counts = { ...ZERO };

  async start(): Promise<void> {
    this.#session.connect();
    await this.#session.post("Profiler.enable");
    await this.#session.post("Profiler.startPreciseCoverage", { callCount: true });
    afterEachCall(JSON, "parse", (_, text) => this.#add("jsonCharacters", text.length));
    afterEachCall(JSON, "stringify", (text) => this.#add("jsonCharacters", text?.length ?? 0));
  }

  /** Includes the disk and network traffic of a node in the counts. */
  observe({ fileSystem, network }: SimSystem): void {
    afterEachCall(fileSystem, "open", (file) => {
      this.#observeWrites(file, "fileWrites", "diskBytes");
      afterEachCall(file, "sync", () => this.#add("syncs", 1));
    });
    afterEachCall(fileSystem, "syncDirectory", () => this.#add("syncs", 1));
    const observed = <T>(stream: T) => this.#observeWrites(stream, "socketWrites", "wireBytes");
    afterEachCall(network, "connect", (stream) => stream.then(observed, () => {}));
    const listen = network.listen.bind(network);
    network.listen = (address, options, accept) =>
      listen(address, options, (stream) => accept(observed(stream)));
  }

  /** Returns the work since the previous call. */
  async take(): Promise<Work> {
    const counts = { ...this.#counts };
    const { result } = await this.#session.post("Profiler.takePreciseCoverage");
    const callsByFile = new Map<string, number>();
    const bundle = result.find(({ url }) => url === import.meta.url);
    for (const { functionName, ranges } of bundle?.functions ?? []) {
      const { startOffset = 0, count = 0 } = ranges[0] ?? {};
      // The functions that V8 generates, such as field initializers, depend on its version.
      if (count === 0 || functionName.startsWith("<")) continue;
      const file = this.#sources.findLast(({ index }) => index <= startOffset)?.[1] ?? "";
      if (!/^pkg\/(?!simulation\/)/.test(file)) continue;
      callsByFile.set(file, (callsByFile.get(file) ?? 0) + count);
      counts.calls += count;
    }
    // The inspector's own messages are JSON, so the reset comes last.
    this.#counts = { ...ZERO };
    return { counts, callsByFile };
  }

  #observeWrites<T>(target: T, calls: keyof Counts, bytes: keyof Counts): T {
    afterEachCall(target, "write", (_, data) => {
      this.#add(calls, 1);
      this.#add(bytes, data.length);
    });
    return target;
  }

  #add(counter: keyof Counts, amount: number): void {
    this.#counts[counter] += amount;
  }
}
