import { type LocalListener, listenLocal } from "../../runtime/node/local-socket.ts";
import { sendSignal } from "../../runtime/node/processes.ts";
import { ListedPaths } from "../listed-paths.ts";
import type { FilesHost, FilesSetup, OutputSetup } from "../protocol.ts";
import { Writers } from "./leader/writers.ts";
import { FileMember } from "./member.ts";
import { OutputLinks } from "./output-links.ts";
import { TreeWatch, type WatchSetup } from "./tree-watch.ts";

export type FileHandlers = ReturnType<typeof fileHandlers>;

/** The calls that the thread of the files serves. */
export function fileHandlers(host: FilesHost) {
  let member: FileMember;
  let writers: Writers;
  let paths: ListedPaths;
  let listener: LocalListener | undefined;
  /** That of the latest instance. */
  let output: OutputLinks | undefined;
  let watch: TreeWatch | undefined;
  return {
    /** @param socketFile - undefined if no output is held */
    async open(setup: FilesSetup, socketFile: string | undefined): Promise<void> {
      writers = new Writers(setup.mark);
      // The last node may have died during a suspension. `run --once` then continues its command,
      // but no daemon, and only at the first such death.
      for (const pid of writers.pids()) sendSignal(pid, "SIGCONT");
      member = new FileMember(setup, host, writers);
      paths = new ListedPaths(setup);
      if (socketFile === undefined) return;
      listener = await listenLocal(socketFile, (socket) => {
        socket.on("error", () => {});
        if (output === undefined) socket.destroy();
        else output.accept(socket);
      });
    },
    beginOutput(setup: OutputSetup): void {
      output?.end();
      output = new OutputLinks({ member, paths, host }, setup);
    },
    endOutput: (token: string) => (output?.token === token ? output.end() : undefined),
    takeClaims: async (token: string) => (output?.token === token ? output.takeClaims() : []),
    noteUnheldServer: () => member.setHeld(false),
    /** Replaces the watch of unlisted writes. @returns the first directory that it does not cover */
    setWatch(setup: WatchSetup | undefined): string | undefined {
      watch?.close();
      const onWritten = (cause: string): void => output?.reset(cause);
      watch = setup && new TreeWatch(setup, { onWritten, onOpenStore: host.fail });
      member.setUnlistedWatch(watch);
      return watch?.unwatched;
    },
    flushWatch: () => watch?.flush(),
    newRoots: () => member.newRoots(),
    ranLastInstance: () => member.ranLastInstance(),
    seed: (roots: readonly string[], term: number | undefined) => member.seed(roots, term),
    markSeeded: (roots: readonly string[], term: number) => member.markSeeded(roots, term),
    start: (term: number) => member.start(term),
    idle: () => member.idle(),
    suspend: () => member.suspend(),
    setInstance(pid: number | undefined): void {
      writers.instancePid = pid;
    },
    beforeCommit: () => member.barrier("commit"),
    drain: (options: { readonly scans: boolean }) => member.drain(options),
    publish: (set: string, names: readonly string[]) => member.publish(set, names),
    status: () => member.status(),
    closeReplica: () => member.closeReplica(),
    close(hasInstance: boolean): void {
      listener?.close();
      watch?.close();
      output?.end();
      member.close(hasInstance);
      writers.close();
    },
    list: () => member.list(),
    listSetAside: () => member.listSetAside(),
  };
}
