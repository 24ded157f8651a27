import { PathRules } from "../../../../files/path-rules.ts";
import { POLICY_VARIABLE, type WritePolicy } from "../../../../files/unlisted/record.ts";
import { writeStandardError } from "../../../../runtime/node/host-process.ts";
import { refusalOfScript } from "../../entry-script.ts";

/** Programs that only start the application. */
const STARTER =
  /(^|\/)(npm|npx|yarn|pnpm|corepack|cross-env|dotenvx?|nodemon|tsx|pm2)([-.][^/]*)?$|\/node_modules\/(tsx|pm2)\//;
/** `EX_CONFIG`, as `run` exits for a script that its command shows. */
const EXIT_CODE = 78;

/** Ends a process whose script is listed, unless the application has started it, as for a plugin. */
export function refuseListedScript(): void {
  const { env, argv, execArgv } = process;
  const [policy, script = ""] = [env[POLICY_VARIABLE], argv[1]];
  if (!policy || env.NORNIC_PAST_ENTRY || STARTER.test(script)) return;
  env.NORNIC_PAST_ENTRY = "1";
  const { settings } = JSON.parse(policy) as WritePolicy;
  const isInline = execArgv.some((one) => /^(-[ep]+$|--eval|--print)/.test(one));
  if (settings.listed.length === 0 || isInline || !script) return;
  const refusal = refusalOfScript(script, new PathRules(settings), settings);
  if (refusal === undefined) return;
  writeStandardError(`nornic-replication: ${refusal}\n`);
  process.exit(EXIT_CODE);
}
