import { systemClock } from "../../../runtime/node/time.ts";
import { belongsToDatabase } from "../../disk/side-files.ts";
import { FILE_LIMITS } from "../../limits.ts";
import { attempt } from "../../unlisted/record.ts";
import type { MemberDeps } from "../shared/deps.ts";
import type { OpenFiles } from "./open-files.ts";

type MappingsDeps = Pick<MemberDeps, "directories" | "paths">;

/** FS-4: finds the listed files that the instance can change through memory, which gives no event. */
export class Mappings {
  readonly #openFiles: OpenFiles;
  readonly #deps: MappingsDeps;
  #mayMap = false;
  #dueMs = 0;

  constructor(openFiles: OpenFiles, deps: MappingsDeps) {
    this.#openFiles = openFiles;
    this.#deps = deps;
  }

  /** Call before each cut. Most applications map nothing, and must not pay for it in each response. */
  refresh(): void {
    const { directories, paths } = this.#deps;
    const nowMs = systemClock.monotonicMs();
    const isDue = nowMs >= this.#dueMs;
    const isChosen = (file: string): boolean =>
      directories.placeAt(file) !== undefined && !attempt(() => belongsToDatabase(file));
    if (isDue) {
      this.#dueMs = nowMs + FILE_LIMITS.mappingsMs;
      this.#mayMap = this.#openFiles.mayMap(isChosen);
    }
    if (isDue || this.#mayMap)
      paths.setOnly("isMapped", new Set(this.#openFiles.mapped().values().filter(isChosen)));
  }
}
