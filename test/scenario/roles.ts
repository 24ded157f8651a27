import type { ScenarioContext } from "./context.ts";

const ROLE = /\b(leader|follower)\(([\w,]+)\)/;

/**
 * Replaces `leader(a,b,c)` or `follower(a,b,c)` in a command by the node that has this role now. A
 * stall of the machine can change the leader between two steps.
 */
export async function resolveRole(context: ScenarioContext, command: string): Promise<string> {
  const [found, role, list = ""] = ROLE.exec(command) ?? [];
  if (found === undefined) return command;
  const id = await context.until(`${found} is known`, async () => {
    const all = await Promise.all(list.split(",").map((one) => context.health(one)));
    return all.find((one) => one.role === role && one.state === "ready")?.node_id;
  });
  return command.replace(ROLE, id);
}
