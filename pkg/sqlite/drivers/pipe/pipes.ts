import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import path from "node:path";
import { messageOf } from "../../../base/message-of.ts";
import type { Logger, Random } from "../../../runtime/index.ts";
import { removeSpecialFile } from "../../../runtime/node/remove-special-file.ts";
import type { Remote } from "../../../threads/thread-calls.ts";
import { type PipeFiles, pipeFiles } from "../../writer/pipe/messages.ts";
import { type OnRequest, servePipe } from "../../writer/pipe/pipe-server.ts";
import type { pipeHandlers } from "../../writer/pipe/writer-pipes.ts";

const MKFIFO_MS_MAX = 2_000;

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

  /**
   * @param onRequest - serves the pipe in this thread; otherwise the writer does
   * @returns undefined if there is none, so that the client must use its link
   */
  async create(onRequest?: OnRequest): Promise<Pipe | undefined> {
    const { directory, writer, random, logger } = this.#deps;
    const name = Buffer.from(random.bytes(8)).toString("hex");
    const files = pipeFiles(directory, name);
    let stopServing = (): void => writer.tell("closePipe", [files]);
    const close = (): void => {
      stopServing();
      for (const file of Object.values(files)) removeSpecialFile(file);
    };
    try {
      mkdirSync(directory, { recursive: true, mode: 0o700 });
      await makeFifos(files);
      if (onRequest === undefined) await writer.call("openPipe", [files]);
      else stopServing = servePipe(files, onRequest);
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
