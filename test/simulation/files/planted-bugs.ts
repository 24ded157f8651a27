import { FILE_RULES, type FileRules } from "../../../pkg/files/core/rules.ts";
import { Mappings } from "../../../pkg/files/thread/leader/mappings.ts";
import { PathReader } from "../../../pkg/files/thread/leader/path-reader.ts";
import { Changes } from "../../../pkg/files/thread/shared/changes.ts";
import { LoggedFiles } from "../../../pkg/sqlite/file/file-tables.ts";
import { override } from "../accidents/override.ts";
import { STORE } from "./application.ts";

export interface PlantedBug {
  readonly name: string;
  /** @returns the function that removes it */
  plant(): () => void;
  readonly violation: RegExp;
  readonly faults: RegExp;
  /** The first seed to try. */
  readonly seed: number;
}

const LOSS = /^(no state of the disk|acknowledged change missing)/;
const FAILOVERS = /leader crashes|is replaced/;

const withRules = (rules: Partial<FileRules>) => () => override(FILE_RULES, rules);

/** Replaces a method by one that can call the original. */
function around(prototype, name: string, call: (original, ...args) => unknown): () => void {
  const original = prototype[name];
  return override(prototype, {
    [name](...args) {
      return call.call(this, () => original.apply(this, args), ...args);
    },
  });
}

/** A reading that leaves the log's version as it is. */
function unchanged(reader: PathReader, at, stats) {
  let logged: ReturnType<LoggedFiles["get"]>;
  const restore = around(LoggedFiles.prototype, "get", (get) => {
    logged = get();
    return logged;
  });
  const blank = reader.blank(at, stats);
  restore();
  return { ...blank, content: logged?.content, stamp: { text: "deferred", changedMs: 0 } };
}

export const PLANTED_BUGS: readonly PlantedBug[] = [
  {
    name: "a large open file that may come later",
    plant: () =>
      around(PathReader.prototype, "read", function (read, at, stats) {
        const isDeferred = at.path === STORE && this.openFiles.find(at.file) !== undefined;
        return isDeferred ? unchanged(this, at, stats) : read();
      }),
    violation: LOSS,
    faults: FAILOVERS,
    seed: 1,
  },
  {
    name: "a cut that leaves out a file for which there is no space",
    plant: () =>
      around(PathReader.prototype, "read", function (read, at, stats) {
        return read().catch((error) => {
          if (!/free space/.test(error.message)) throw error;
          return unchanged(this, at, stats);
        });
      }),
    violation: LOSS,
    faults: /too little space|is replaced/,
    seed: 3,
  },
  {
    name: "a start that does not check the patched files",
    plant: () => override(LoggedFiles.prototype, { patchedSince: () => [] }),
    violation: LOSS,
    faults: /patched file/,
    seed: 1,
  },
  {
    name: "a start that continues after its directory was unmounted",
    plant: () =>
      around(Changes.prototype, "poll", function (poll) {
        poll();
        this.replacements = 0;
      }),
    violation: LOSS,
    faults: /unmounted during a start/,
    seed: 19,
  },
  {
    name: "readings that need no quiet round",
    plant: withRules({ isOneMoment: () => true }),
    violation: LOSS,
    faults: FAILOVERS,
    seed: 4,
  },
  {
    name: "any one path that counts as followed",
    plant: withRules({ isOneMoment: ({ size }) => size <= 1 }),
    violation: LOSS,
    faults: FAILOVERS,
    seed: 59,
  },
  {
    name: "a file that stays excused after the outside process has ended",
    plant: withRules({ isExcused: (isExternallyModified) => isExternallyModified }),
    violation: /^(unprotected without a cause|no state of the disk)/,
    faults: /outside/,
    seed: 6,
  },
  {
    name: "a cut that waits for an outside process",
    plant: withRules({ mayRepeat: () => true, isExcused: () => false }),
    violation: /^endless suspension/,
    faults: /outside/,
    seed: 1,
  },
  {
    name: "a start on a disk that the log has overtaken",
    plant: withRules({ continuesOnDisk: (view) => view.isSameBoot && view.hasSameDirectories }),
    violation: LOSS,
    faults: /leads again/,
    seed: 1,
  },
  {
    name: "a start on the disk after a power failure",
    plant: withRules({ continuesOnDisk: (view) => view.hasLastCut && view.hasSameDirectories }),
    violation: LOSS,
    faults: /power/,
    seed: 1,
  },
  {
    name: "a start on a volume that was mounted again",
    plant: withRules({
      continuesOnDisk: (view) => view.hasLastCut && view.isSameBoot && view.hasSameDirectories,
    }),
    violation: LOSS,
    faults: /loses its cache/,
    seed: 1,
  },
  {
    name: "a start on another directory",
    plant: withRules({ continuesOnDisk: (view) => view.hasLastCut && view.isSameBoot }),
    violation: LOSS,
    faults: /unmounted/,
    seed: 23,
  },
  {
    name: "a start that publishes single files after a crash",
    plant: withRules({ mayPublishAtStart: ({ phase, disk }) => phase === "starting" && !!disk }),
    violation: LOSS,
    faults: /leader crashes/,
    seed: 6,
  },
  {
    name: "a mapping that only the periodic scan finds",
    plant: () => override(Mappings.prototype, { refresh: () => [] }),
    violation: /^(no state of the disk|acknowledged change missing|missed)/,
    faults: FAILOVERS,
    seed: 14,
  },
  {
    name: "lost events without a scan",
    plant: () => override(Changes.prototype, { reportAll: reportAllUnlessRunning() }),
    violation: LOSS,
    faults: FAILOVERS,
    seed: 1,
  },
];

function reportAllUnlessRunning() {
  const { reportAll } = Changes.prototype;
  return function (this: Changes): void {
    if (!this.isRunning) reportAll.call(this);
  };
}
