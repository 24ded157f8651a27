import { execFile } from "node:child_process";
import { promisify } from "node:util";

const run = promisify(execFile);

/** Says why a test is skipped that needs the program. */
export async function isInstalled(program: string, ...args: readonly string[]): Promise<boolean> {
  const found = await run(program, [...args]).then(
    () => true,
    () => false,
  );
  if (!found) process.stderr.write(`skipped: ${program} ${args.join(" ")} is not installed\n`);
  return found;
}
