import type { WorkerOptions } from "node:worker_threads";

const PRELOAD = /^(-r|--(require|import|loader|experimental-loader))(=|$)/;
/** Yarn's Plug'n'Play resolves packages through preloads, and the launcher cuts links with one. */
const NEEDED_PRELOAD = /(\.pnp\.(c?js|loader\.mjs)|[\\/]link-gate\.cjs)$/;
/**
 * The options that a thread needs: permissions, resolution, diagnostics and network. Node.js refuses
 * a list that has an option of the whole process, such as a heap size, which applies regardless.
 */
const NEEDED_OPTION =
  /^(-C|--((experimental-)?permission|allow-[a-z-]+|conditions|preserve-symlinks|enable-source-maps|[a-z]+-(warnings?|deprecation)|(cpu|heap)-prof[a-z-]*|tls-(m(in|ax)-v1\.\d|keylog)|dns-result-order|[a-z-]*network-family-autoselection[a-z-]*))(=|$)/;

/**
 * The options of a thread in which the application's preloads do not run. A module that listens on
 * a port, as a metrics agent does, fails when it runs twice. The thread's own threads inherit them.
 */
export function withoutPreloads(
  execArgv: readonly string[] = process.execArgv,
  { NODE_OPTIONS = "", ...env }: NodeJS.ProcessEnv = process.env,
): Pick<WorkerOptions, "execArgv" | "env"> {
  const options = [...withValues(splitOptions(NODE_OPTIONS)), ...withValues(execArgv)];
  const isPreload = (option: string): boolean => PRELOAD.test(option);
  if (!options.some(isPreload)) return {};
  const needed = options.filter((option) =>
    (isPreload(option) ? NEEDED_PRELOAD : NEEDED_OPTION).test(option),
  );
  // A short option takes its value only as the next argument.
  return { execArgv: needed.flatMap((one) => /^(-\w)=(.*)/s.exec(one)?.slice(1) ?? one), env };
}

/** Splits `NODE_OPTIONS` as Node.js does. */
function splitOptions(text: string): string[] {
  const words = text.match(/(?:[^\s"]|"(?:\\.|[^"\\])*")+/g) ?? [];
  return words.map((word) =>
    word.replace(/"((?:\\.|[^"\\])*)"/g, (_, quoted: string) => quoted.replace(/\\(.)/g, "$1")),
  );
}

/** Writes each option with its value as one argument. */
function withValues(words: readonly string[]): string[] {
  const options: string[] = [];
  for (const word of words) options.push(word.startsWith("-") ? word : `${options.pop()}=${word}`);
  return options;
}
