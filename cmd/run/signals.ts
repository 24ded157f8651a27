import type { StopSignal } from "../../pkg/supervisor/core/state.ts";
import { whenNpmShellEnds } from "./npm-shell.ts";

/** One Ctrl-C can arrive twice: from the terminal, and forwarded by npm. */
const DUPLICATE_SIGNAL_MS = 1_000;
const FORWARDED = ["SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2", "SIGWINCH"] as const;

export interface SignalHandlers {
  stop(signal: StopSignal): void;
  /** A further stop signal has arrived. */
  kill(): void;
  forward(signal: NodeJS.Signals): void;
}

/** Process 1 of a container receives only the signals that it has a handler for. */
export function handleSignals({ stop, kill, forward }: SignalHandlers): void {
  let firstMs: number | undefined;
  const onStop = (signal: StopSignal): void => {
    if (firstMs === undefined) {
      firstMs = performance.now();
      stop(signal);
    } else if (performance.now() - firstMs > DUPLICATE_SIGNAL_MS) kill();
  };
  for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => onStop(signal));
  whenNpmShellEnds(() => firstMs === undefined && onStop("SIGTERM"));
  // With a terminal, SIGHUP means that it was closed. Otherwise it usually requests a reload.
  const hasTerminal = process.stderr.isTTY;
  for (const signal of FORWARDED)
    process.on(signal, () =>
      signal === "SIGHUP" && hasTerminal ? onStop("SIGTERM") : forward(signal),
    );
}
