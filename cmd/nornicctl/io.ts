import { once } from "node:events";
import type { ReadStream, WriteStream } from "node:tty";
import { printable, printableText } from "../../pkg/base/printable.ts";
import { EXIT } from "../exit-codes.ts";

export interface Terminal {
  readonly input: ReadStream;
  readonly output: WriteStream;
}

/** The environment and standard streams of a subcommand; tests substitute their own. */
export interface Io {
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Writes to standard output. A terminal gets control characters escaped. */
  out(text: string): void;
  /** Writes binary output with backpressure. Undefined if standard output is a terminal. */
  readonly outBytes?: ((bytes: Uint8Array) => Promise<void>) | undefined;
  /** Writes to standard error. */
  err(text: string): void;
  /** Replaces the progress line. Does nothing unless standard error is a terminal. */
  progress(text: string): void;
  /** Whether `progress` shows anything. */
  readonly showsProgress?: boolean | undefined;
  /** Standard input. */
  readonly input?: NodeJS.ReadableStream | undefined;
  readonly terminal?: Terminal | undefined;
  /** Registers a callback for process exit, whatever the outcome. */
  readonly onExit?: ((work: () => void) => void) | undefined;
  /** Terminal width; undefined if standard output is not a terminal. */
  columns?(): number | undefined;
}

export function processIo(): Io {
  const { stderr, stdin, stdout } = process;
  // A reader such as `head` may close the pipe early.
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code === "EPIPE") process.exit();
    throw error;
  });
  let progressChars = 0;
  const clearProgress = () => {
    if (progressChars > 0) stderr.write(`\r${" ".repeat(progressChars)}\r`);
    progressChars = 0;
  };
  return {
    env: process.env,
    onExit: (work) => void process.once("exit", work),
    input: stdin,
    showsProgress: stderr.isTTY,
    columns: () => (stdout.isTTY ? stdout.columns : undefined),
    terminal: stdin.isTTY && stdout.isTTY ? { input: stdin, output: stdout } : undefined,
    out: (text) => {
      clearProgress();
      stdout.write(stdout.isTTY ? printableText(text) : text);
    },
    outBytes: stdout.isTTY
      ? undefined
      : async (bytes) => {
          // Preset a failure exit code, which a completed command overwrites. If the reader closes
          // the pipe early, the process exits at once and the output is incomplete.
          process.exitCode = EXIT.failed;
          if (!stdout.write(bytes)) await once(stdout, "drain");
        },
    err: (text) => {
      clearProgress();
      stderr.write(printableText(text));
    },
    progress: (text) => {
      if (!stderr.isTTY) return;
      clearProgress();
      const line = printable(text).slice(0, (stderr.columns ?? 80) - 1);
      stderr.write(line);
      progressChars = line.length;
    },
  };
}
