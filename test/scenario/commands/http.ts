import type { Command } from "../command.ts";

export const http: Command = {
  usage: "http NODE GET|PUT|POST ROUTE: prints the status, the error code and the redirect target",
  async run(context, args) {
    const id = args.word(0, "the node");
    const method = args.word(1, "the method") as "GET" | "PUT" | "POST";
    const route = args.word(2, "the route");
    const { status, location, body } = await context.request(
      id,
      method,
      route,
      method === "GET" ? undefined : {},
    );
    const at = context
      .members()
      .find((member) => member.isRunning && location?.startsWith(member.url));
    const code = body?.code === undefined ? [] : [body.code, body.outcome];
    const leader = body?.leader?.id === undefined ? [] : [`leader ${body.leader.id}`];
    return [status, ...code, ...leader, ...(at === undefined ? [] : [`to ${at.id}`])].join(" ");
  },
};
