import { syncBuiltinESMExports } from "node:module";
import { FILES_VARIABLE } from "../../runtime/node/writer-mark.ts";
import { trackBegunWrites } from "./begun-writes.ts";
import { claimSockets } from "./claim-sockets.ts";
import { reportEdits } from "./edited-files.ts";
import { holdSockets } from "./hold-sockets.ts";
import { paceLargeWrites } from "./large-writes.ts";
import { OutputLink } from "./link.ts";
import { OUTPUT_VARIABLE } from "./protocol.ts";

/** In each thread of an instance with listed files: holds its output until its changes are logged. */
export function holdOutput(): void {
  const [, token, socketFile] = /^(\S+) (.+)$/s.exec(process.env[OUTPUT_VARIABLE] ?? "") ?? [];
  if (token === undefined || socketFile === undefined) {
    // Nothing waits, but the marks still spare each cut the whole reading of an upload.
    if (process.env[FILES_VARIABLE]) paceLargeWrites(undefined);
    syncBuiltinESMExports();
    return;
  }
  const link = new OutputLink(socketFile, token);
  const isHeld = holdSockets(link);
  // A paced call wraps or replaces the tracked one, so no output waits for a whole large file.
  trackBegunWrites();
  paceLargeWrites(link);
  reportEdits(link);
  flushBeforeBlocking(link);
  claimSockets(link, isHeld);
  syncBuiltinESMExports();
}

/** On plain Node.js, the kernel would have the output by then. */
function flushBeforeBlocking(link: OutputLink): void {
  process.on("exit", () => {
    link.isExiting = true;
    link.flush();
  });
  const children = process.getBuiltinModule("node:child_process");
  const apply = (original: () => unknown, self: unknown, args: unknown[]): unknown => {
    link.flush();
    return Reflect.apply(original, self, args);
  };
  for (const name of ["spawnSync", "execSync", "execFileSync"] as const)
    Reflect.set(children, name, new Proxy(children[name] as () => unknown, { apply }));
  process.kill = new Proxy(process.kill, {
    apply(original, self, args) {
      const [pid, signal] = args;
      if ([0, process.pid].includes(Math.abs(pid)) && signal !== 0) link.flush();
      return Reflect.apply(original, self, args);
    },
  });
}
