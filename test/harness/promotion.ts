import { repeatUntil } from "./until.ts";

/** No probe shows when a dead primary's lease expires, so only this refusal is repeated. */
const LEASE_HELD = /run nornicctl switchover on|the arbiter holds epoch/;

type Nornicctl = (...args: string[]) => Promise<{ code: number | null; out: string; err: string }>;

/** Promotes a standby whose primary has been killed. Returns the command's output. */
export function forcePromotion(nornicctl: Nornicctl): Promise<string> {
  return repeatUntil("the dead primary's lease has expired", async () => {
    const { code, out, err } = await nornicctl("promote", "--force", "--others-stopped");
    if (code === 0) return out;
    if (LEASE_HELD.test(out + err)) return false;
    throw new Error(`the promotion failed: ${out}${err}`);
  });
}
