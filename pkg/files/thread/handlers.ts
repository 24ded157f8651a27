import { sendSignal } from "../../runtime/node/processes.js";
import type { FilesHost, FilesSetup } from "../protocol.js";
import { FileMember } from "./member.js";
import { Writers } from "./writers.js";

export type FileHandlers = ReturnType<typeof fileHandlers>;

/** The calls that the thread of the files serves. */
export function fileHandlers(host: FilesHost) {
  let member: FileMember;
  let writers: Writers;
  return {
    open(setup: FilesSetup): void {
      writers = new Writers(setup.mark);
      // The last process may have been killed during a suspension, and `run --once` outlives it.
      for (const pid of writers.pids()) sendSignal(pid, "SIGCONT");
      member = new FileMember(setup, host, writers);
    },
    newRoots: () => member.newRoots(),
    seed: (roots: readonly string[], term: number | undefined) => member.seed(roots, term),
    markSeeded: (roots: readonly string[], term: number) => member.markSeeded(roots, term),
    start: (term: number) => member.start(term),
    idle: () => member.idle(),
    suspend: () => member.suspend(),
    setInstance(pid: number | undefined): void {
      writers.instancePid = pid;
    },
    barrier: (purpose: "commit" | "response") => member.barrier(purpose),
    stage: (file: string) => member.stage(file),
    drain: (options: { readonly scans: boolean }) => member.drain(options),
    publish: (set: string, names: readonly string[]) => member.publish(set, names),
    status: () => member.status(),
    closeReplica: () => member.closeReplica(),
    close: (hasInstance: boolean) => member.close(hasInstance),
    list: () => member.list(),
    listSetAside: () => member.listSetAside(),
  };
}
