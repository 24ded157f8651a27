import { runInThisContext } from "node:vm";

const isSandbox = runInThisContext("globalThis") !== globalThis;
let last: Promise<unknown> = Promise.resolve();

/**
 * The build wraps every dynamic import in this. Jest's loader fails with "is not in cache" if two
 * concurrent imports share a module, so in a test runner's sandbox they run one at a time.
 */
export function importInTurn<Module>(load: () => Promise<Module>): Promise<Module> {
  if (!isSandbox) return load();
  const loaded = last.then(load, load);
  last = loaded;
  return loaded;
}
