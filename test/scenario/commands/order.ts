import { repeatUntil } from "../../harness/until.ts";
import type { Command } from "../command.ts";
import type { ScenarioContext } from "../context.ts";

export const order: Command = {
  usage:
    "order NODE add|remove|transfer|switch-over MEMBER, or order NODE step-down|promote-region, or order NODE promote [force]",
  async run(context, args) {
    const { status, body } = await repeatUntil(
      "no other membership change is in progress",
      async () => {
        const response = await send(context, args.words);
        return /change is in progress/.test(response.body?.detail ?? "") ? undefined : response;
      },
    );
    return status === 200 ? "done" : `refused ${status} ${body.code}`;
  },
};

async function send(
  context: ScenarioContext,
  [at = "", action = "", member = ""]: readonly string[],
) {
  switch (action) {
    case "add": {
      const { address } = context.member(member);
      return context.request(at, "POST", "/admin/cluster/add", { node_id: member, address });
    }
    case "remove":
      return context.request(at, "POST", "/admin/cluster/remove", { node_id: member });
    case "transfer":
      return context.request(at, "POST", "/admin/cluster/transfer-leadership", { target: member });
    case "switch-over":
      return context.request(at, "POST", "/admin/switchover", { target: member });
    case "promote":
      return context.request(at, "POST", "/admin/promote", {
        force: member === "force",
        others_stopped: member === "others-stopped",
      });
    case "promote-region":
      return context.request(at, "POST", "/admin/region/promote", {});
    case "step-down":
      return context.request(at, "POST", "/admin/raft/step-down");
    default:
      throw new Error(`unknown admin command "${action}"`);
  }
}
