import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import path from "node:path";
import { messageOf } from "../../../base/message-of.js";
import type { Logger, Random } from "../../../runtime/index.js";
import { removeSpecialFile } from "../../../runtime/node/remove-special-file.js";
import type { Remote } from "../../../threads/thread-calls.js";
import { type PipeFiles, pipeFiles } from "./messages.js";
import type { pipeHandlers } from "./pipe-server.js";

const MKFIFO_MS_MAX = 1_000;

interface PipesDeps {
  readonly directory: string;
  readonly writer: Pick<Remote<ReturnType<typeof pipeHandlers>>, "call" | "tell">;
  readonly random: Random;
  readonly logger: Logger;
}

export interface Pipe {
  readonly name: string;
  close(): void;
}

/** In the node's thread: creates the pipes, whose files exist until their client has opened them. */
export class Pipes {
  readonly #deps: PipesDeps;
  #hasWarned = false;

  constructor(deps: PipesDeps) {
    this.#deps = deps;
    const { directory } = deps;
    for (const name of existsSync(directory) ? readdirSync(directory) : [])
      removeSpecialFile(path.join(directory, name));
  }

  /** @returns undefined if there is none; statements then pass through this thread */
  async create(): Promise<Pipe | undefined> {
    const { directory, writer, random, logger } = this.#deps;
    const name = Buffer.from(random.bytes(8)).toString("hex");
    const files = pipeFiles(directory, name);
    const close = (): void => {
      writer.tell("closePipe", [files]);
      for (const file of Object.values(files)) removeSpecialFile(file);
    };
    try {
      mkdirSync(directory, { recursive: true, mode: 0o700 });
      await makeFifos(files);
      await writer.call("openPipe", [files]);
      return { name, close };
    } catch (error) {
      close();
      const text = `[sqlite] The statements of transactions are slower, because mkfifo cannot create a pipe in ${directory}: ${messageOf(error)}`;
      if (!this.#hasWarned) logger.log("warn", "sqlite_pipe_unavailable", text);
      this.#hasWarned = true;
      return undefined;
    }
  }
}

/** Node.js cannot create a named pipe itself. */
function makeFifos({ requests, responses }: PipeFiles): Promise<void> {
  const options = { timeout: MKFIFO_MS_MAX };
  return new Promise((resolve, reject) => {
    execFile("mkfifo", ["-m", "600", "--", requests, responses], options, (error) =>
      error ? reject(error) : resolve(),
    );
  });
}
