import { systemClock } from "../../../runtime/node/time.ts";
import { belongsToDatabase } from "../../disk/side-files.ts";
import { FILE_LIMITS } from "../../limits.ts";
import { attempt } from "../../unlisted/record.ts";
import type { Directories } from "../shared/directories.ts";
import type { OpenFiles } from "./open-files.ts";

/** FS-4: the listed files that the instance can change through memory, which gives no event. */
export class Mappings {
  files: ReadonlySet<string> = new Set();
  readonly #openFiles: OpenFiles;
  readonly #directories: Directories;
  #mayMap = false;
  #dueMs = 0;

  constructor(openFiles: OpenFiles, directories: Directories) {
    this.#openFiles = openFiles;
    this.#directories = directories;
  }

  /** Call before each cut. Most applications map nothing, and must not pay for it in each response. */
  refresh(): void {
    const nowMs = systemClock.monotonicMs();
    const isDue = nowMs >= this.#dueMs;
    const isChosen = (file: string): boolean =>
      this.#directories.placeAt(file) !== undefined && !attempt(() => belongsToDatabase(file));
    if (isDue) {
      this.#dueMs = nowMs + FILE_LIMITS.mappingsMs;
      this.#mayMap = this.#openFiles.mayMap(isChosen);
    }
    if (isDue || this.#mayMap) this.files = new Set([...this.#openFiles.mapped()].filter(isChosen));
  }
}
