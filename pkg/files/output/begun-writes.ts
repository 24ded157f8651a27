/**
 * HO-7: many applications respond when they have passed an upload to a stream, and not when the
 * stream has finished. A cut would then race with the thread pool, and could log an empty file.
 */

import fs from "node:fs";
import { nextTurn, systemTimers } from "../../runtime/node/time.ts";
import { isReplicated } from "../unlisted/guard-calls.ts";
import { OUTPUT_LIMITS } from "./limits.ts";

type Call = (...args: unknown[]) => unknown;

const inFlight = new Set<Promise<void>>();
const replicatedStreams = new WeakSet<object>();

/** Calls `run` at once if no write is in flight. After a timeout, it may call it again. */
export function afterBegunWrites(run: () => void): void {
  if (inFlight.size === 0) {
    run();
    return;
  }
  const begun = [...inFlight];
  const cancel = systemTimers.after(OUTPUT_LIMITS.begunWriteMs, () => {
    // The open of a FIFO may never complete, and must not delay every response.
    for (const write of begun) inFlight.delete(write);
    run();
  });
  // After its current call, a stream writes its whole buffer with the next one.
  void Promise.all(begun)
    .then(nextTurn)
    .then(() => Promise.all(inFlight))
    .then(cancel)
    .then(run);
}

export function trackBegunWrites(): void {
  for (const name of ["writeFile", "appendFile"]) {
    track(fs, name, (_, file) => isReplicated(file));
    track(fs.promises, name, (_, file) => isReplicated(file));
  }
  const { prototype } = fs.WriteStream;
  track(prototype, "_construct", (stream) => {
    const file = stream.path ?? `/proc/self/fd/${Reflect.get(stream, "fd")}`;
    if (isReplicated(file)) replicatedStreams.add(stream);
    return replicatedStreams.has(stream);
  });
  for (const name of ["_write", "_writev"])
    track(prototype, name, (stream) => replicatedStreams.has(stream));
}

function track(
  owner: object,
  name: string,
  applies: (self: fs.WriteStream, first: unknown) => boolean,
): void {
  const apply = (original: Call, self: fs.WriteStream, args: unknown[]): unknown => {
    if (!applies(self, args[0])) return original.apply(self, args);
    let settle: () => void;
    const write = new Promise<void>((resolve) => {
      settle = resolve;
    });
    const end = (): void => {
      inFlight.delete(write);
      settle();
    };
    inFlight.add(write);
    const ending =
      (callback: Call): Call =>
      (...results) => {
        end();
        return callback(...results);
      };
    try {
      if (owner === fs.promises) return (original.apply(self, args) as Promise<void>).finally(end);
      return original.apply(
        self,
        args.map((one) => (typeof one === "function" ? ending(one as Call) : one)),
      );
    } catch (error) {
      end();
      throw error;
    }
  };
  Reflect.set(owner, name, new Proxy(Reflect.get(owner, name), { apply }));
}
