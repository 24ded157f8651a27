import { expect } from "vitest";
import { run } from "../support/nornicctl.js";

/** The exit code of `doctor`, followed by its output. */
export async function doctorOf(env: Record<string, string>, ...args: string[]): Promise<string> {
  const { exit, out, err } = await run(["doctor", ...args], env);
  return `exit ${exit}\n${err}${out}`;
}

/** Waits until no node has a problem that would raise an alert. Each must then pass `doctor`. */
export async function expectHealthy(
  nodes: readonly { readonly url: string; readonly env: Record<string, string> }[],
): Promise<void> {
  const problemsAt = async ({ url }: { url: string }) => {
    const { replication, witness } = await (await fetch(`${url}/health`)).json();
    return (replication ?? witness).problems;
  };
  await expect.poll(async () => (await Promise.all(nodes.map(problemsAt))).flat()).toEqual([]);
  for (const { env } of nodes) expect(await doctorOf(env)).toMatch(/^exit 0\n/);
}
