import type { MemberApplication } from "../api/types.ts";
import { Badge, type Tone } from "../ui/card.tsx";

const STATES: Readonly<Record<string, readonly [Tone, string]>> = {
  serving: ["good", "serving"],
  idle: ["plain", "standby"],
  starting: ["warn", "starting"],
  stopping: ["warn", "stopping"],
  no_command: ["warn", "no command"],
  not_serving: ["bad", "not serving"],
  blocked: ["bad", "blocked"],
  failed: ["bad", "failing"],
};

/** The state of the application of `run` on one member. */
export function ApplicationBadge({ state, waiting, problem }: MemberApplication) {
  if (waiting) return <Badge tone="warn">waiting</Badge>;
  // Such a member would not serve after a failover.
  if (state === "idle" && problem !== null) return <Badge tone="bad">not ready</Badge>;
  const [tone, text] = STATES[state] ?? ["plain", state.replaceAll("_", " ")];
  return <Badge tone={tone}>{text}</Badge>;
}
