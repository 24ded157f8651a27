import type { FilesHost, FilesSetup } from "../protocol.js";
import { FileMember } from "./member.js";

export type FileHandlers = ReturnType<typeof fileHandlers>;

/** The calls that the thread of the files serves. */
export function fileHandlers(host: FilesHost) {
  let member: FileMember;
  return {
    open(setup: FilesSetup): void {
      member = new FileMember(setup, host);
    },
    newRoots: () => member.newRoots(),
    seed: (roots: readonly string[], term: number | undefined) => member.seed(roots, term),
    markSeeded: (roots: readonly string[], term: number) => member.markSeeded(roots, term),
    start: (term: number) => member.start(term),
    idle: () => member.idle(),
    suspend: () => member.suspend(),
    setPids: (pids: readonly number[]) => member.setPids(pids),
    barrier: (pids: readonly number[]) => member.barrier(pids),
    drain: () => member.drain(),
    publish: (set: string, names: readonly string[]) => member.publish(set, names),
    status: () => member.status(),
    closeReplica: () => member.closeReplica(),
    close: () => member.close(),
    list: () => member.list(),
    listSetAside: () => member.listSetAside(),
  };
}
