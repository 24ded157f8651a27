/**
 * FS-4: the node reads a large log only from its former end, and cannot see a second descriptor that
 * is open for a moment. So the preload reports each call of `fs` that can write such a file in place.
 */

import fs from "node:fs";
import { canonicalPath } from "../../runtime/node/canonical-path.ts";
import { absolute, isLargeFile } from "./large-writes.ts";
import type { OutputLink } from "./link.ts";

type Call = (...args: unknown[]) => unknown;

const { O_WRONLY, O_RDWR, O_APPEND } = fs.constants;

/** A truncation leaves nothing of the former end, which the node notices. */
function writesInPlace(flags: unknown): boolean {
  if (typeof flags === "string") return flags.includes("r") && flags.includes("+");
  return (Number(flags) & (O_WRONLY | O_RDWR)) !== 0 && (Number(flags) & O_APPEND) === 0;
}

export function reportEdits(link: OutputLink): void {
  const flagsOf: Readonly<Record<string, (args: unknown[]) => unknown>> = {
    open: ([, flags]) => flags,
    writeFile: ([, , options]) => Object(options).flag,
  };
  for (const [name, flags] of Object.entries(flagsOf)) {
    // The report follows the call: by then its descriptor is visible, or its write is done.
    const wrap = (
      owner: object,
      key: string,
      run: (call: Call, args: unknown[], report: () => void) => unknown,
    ): void => {
      const apply = (original: Call, self: unknown, args: unknown[]): unknown => {
        if (!writesInPlace(flags(args)) || !isLargeFile(args[0])) return original.apply(self, args);
        const file = canonicalPath(absolute(args[0] as fs.PathLike));
        return run(original.bind(self), args, () => link.onEdited(file));
      };
      Reflect.set(owner, key, new Proxy(Reflect.get(owner, key), { apply }));
    };
    wrap(fs.promises, name, (call, args, report) =>
      (call(...args) as Promise<unknown>).finally(report),
    );
    wrap(fs, `${name}Sync`, (call, args, report) => {
      using _ = { [Symbol.dispose]: report };
      return call(...args);
    });
    wrap(fs, name, (call, args, report) => {
      const reporting =
        (callback: Call): Call =>
        (...results) => {
          report();
          return callback(...results);
        };
      return call(...args.map((one) => (typeof one === "function" ? reporting(one as Call) : one)));
    });
  }
}
