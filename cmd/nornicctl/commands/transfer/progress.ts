import type { Progress } from "../../../../pkg/database/transfer/index.ts";
import type { Io } from "../../io.ts";

const TERMINAL_EVERY_MS = 200;
const LOG_EVERY_MS = 5_000;

export const countText = (count: number, noun: string, plural = `${noun}s`): string =>
  `${count.toLocaleString("en-US")} ${count === 1 ? noun : plural}`;

export function progressText({ phase, records, fraction, elapsedMs }: Progress): string {
  const rate = Math.round((1_000 * records) / Math.max(1, elapsedMs));
  const text = `${phase}: ${countText(records, "record")}, ${rate.toLocaleString("en-US")}/s`;
  if (!fraction) return text;
  const seconds = Math.ceil((elapsedMs * (1 - fraction)) / fraction / 1_000);
  const left = seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
  return `${text}, ${Math.floor(100 * fraction)} %, ${left} left`;
}

/** Rewrites one line on a terminal, and otherwise prints a line every five seconds. */
export function showProgress(io: Io, isJson: boolean): (progress: Progress) => void {
  let lastMs = Date.now();
  return (progress) => {
    if (Date.now() - lastMs < (io.showsProgress ? TERMINAL_EVERY_MS : LOG_EVERY_MS)) return;
    lastMs = Date.now();
    if (io.showsProgress) io.progress(progressText(progress));
    else if (!isJson) io.err(`${progressText(progress)}\n`);
  };
}
