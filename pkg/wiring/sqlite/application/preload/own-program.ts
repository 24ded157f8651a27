import path from "node:path";
import { fileURLToPath } from "node:url";
import { canonicalPath } from "../../../../runtime/node/canonical-path.ts";

/** Whether this process runs `nornicd`, `nornicctl`, `nornic-replication` or one of their children. */
export function isOwnProgram(): boolean {
  const [, script] = process.argv;
  if (script === undefined) return false;
  const build = fileURLToPath(new URL("..", import.meta.url));
  const [folder] = path.relative(build, canonicalPath(path.resolve(script))).split(path.sep);
  return folder === "cmd" || folder === "lib";
}
