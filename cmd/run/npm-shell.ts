import { argumentsOf, kindOf } from "../../pkg/runtime/node/processes.ts";

const POLL_MS = 250;
/** A command with `&` may mean to outlive its shell. */
const BACKGROUND = /(?<![&<>|])&(?![&>])/;

/**
 * npx and `npm start` run this program through `sh -c`, and forward SIGTERM only to that shell, which
 * dies of it. Calls `onEnd` then. Any other parent may exit and leave this process running.
 */
export function whenNpmShellEnds(onEnd: () => void): void {
  const { ppid: shell, env } = process;
  const [, flag, script = ""] = argumentsOf(shell);
  const isOfNpm = env.npm_lifecycle_script && script.startsWith(env.npm_lifecycle_script);
  if (!isOfNpm || flag !== "-c" || kindOf(shell) !== "shell") return;
  if (BACKGROUND.test(script.replace(/'[^']*'|"[^"]*"/g, ""))) return;
  const timer = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(timer);
    onEnd();
  }, POLL_MS).unref();
}
