import { homedir, tmpdir } from "node:os";
import path from "node:path";
import { FILES, replicatedFilesDirectory, sqliteFile } from "../../data-dir/layout.ts";
import type { FileSettings } from "../path-rules.ts";
import { attempt, type WritePolicy } from "./record.ts";

/** Below the home directory: caches, and the logs of package managers. */
const CACHES = [
  ...[".cache", "Library/Caches", ".npm", ".node-gyp", ".yarn", ".bun/install/cache"],
  ...[".pnpm-store", ".local/share/pnpm/store", ".local/state/pnpm"],
];
const CACHE_VARIABLES =
  /^(XDG_CACHE_HOME|npm_config_(cache|logs_dir|store_dir)|YARN_CACHE_FOLDER|COREPACK_HOME)$/i;

/** The node decides this, so that a process cannot make a listed path local through its `TMPDIR`. */
export function defaultLocalPaths(): Pick<FileSettings, "home" | "localByDefault"> {
  // A container's user may have no home.
  const home = attempt(homedir) || "/";
  const configured = Object.entries(process.env).flatMap(([name, value = ""]) =>
    CACHE_VARIABLES.test(name) && path.isAbsolute(value) ? value : [],
  );
  const caches = CACHES.map((name) => path.join(home, name));
  return { home, localByDefault: ["/dev", "/proc", "/sys", tmpdir(), ...caches, ...configured] };
}

export function writePolicy(
  settings: FileSettings,
  { canList, mode }: { canList: boolean; mode: string },
): WritePolicy {
  const local = path.join(settings.dataDir, FILES.local);
  const records = replicatedFilesDirectory(settings);
  const ownPaths = [...settings.ownPaths, local, records, path.dirname(sqliteFile(settings))];
  return {
    settings: { ...settings, ownPaths },
    canList,
    mayRefuse: mode !== "standalone" || settings.restoresIfEmpty === true,
    state: { count: 0, bytes: 0 },
    stateFile: path.join(local, "write-state"),
    journal: path.join(records, "unlisted.jsonl"),
  };
}
