import { ConfigError, loadConfig } from "../../../pkg/config/index.ts";
import type { Command } from "../command.ts";

export const config: Command = {
  usage:
    "config NAME=VALUE…: validates these environment variables, given without the NORNICDB_ prefix",
  async run(_world, args) {
    const given = args.rest().map(([name, value]) => [`NORNICDB_${name}`, value]);
    try {
      loadConfig({ env: Object.fromEntries(given) });
      return "accepted";
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      const problems = error.problems.map(({ setting, sentence }) => `${setting} ${sentence}`);
      return `refused: ${problems.join(" / ")}`;
    }
  },
};
