import { EXIT } from "../exit-codes.js";
import { type Answer, table } from "./answer.js";
import type { Client, Json } from "./client.js";
import { list, show, unexpected } from "./shown.js";

/** Longer than the node's own timeout for polling every member. */
const UPGRADE_ANSWER_MS_MAX = 15_000;

/** Shows the format level and what each member supports; exit 2 if one is not ready. */
export async function upgradeStatus(client: Client): Promise<Answer> {
  const answerMsMax = UPGRADE_ANSWER_MS_MAX;
  return toAnswer(client, await client.json("/admin/upgrade", { answerMsMax }));
}

/** Raises the format level to the newest that all members support. */
export async function upgradeFinish(client: Client): Promise<Answer> {
  const ask = { method: "POST", body: {}, answerMsMax: UPGRADE_ANSWER_MS_MAX } as const;
  const result = await client.json("/admin/upgrade/finish", ask);
  const answer = toAnswer(client, result);
  const did = result.raised === true ? "raised" : "unchanged: already raised";
  return { ...answer, text: `${did}\n${answer.text}` };
}

function toAnswer(client: Client, result: Json): Answer {
  const { level, newest } = result;
  if (typeof level !== "number" || typeof newest !== "number") {
    throw unexpected(client, "/admin/upgrade");
  }
  const members = list(result.members);
  const rows = members.map((one) => [one.node, one.newest, one.state].map(show));
  const reasons = members.flatMap(({ node, reason }) =>
    typeof reason === "string" ? [`${show(node)} ${reason}\n`] : [],
  );
  const isReady = members.every(({ state }) => state === "ready");
  const next =
    level === newest
      ? "finished: older versions are refused\n"
      : isReady
        ? "next: nornicctl upgrade finish; members cannot be downgraded afterwards\n"
        : "next: start the new version on every member; a downgrade is possible until the upgrade is finished\n";
  return {
    exit: isReady ? EXIT.ok : EXIT.problemFound,
    json: { endpoint: client.endpoint, ...result },
    text: `${table([["format level", show(level)]])}\n${table([["member", "applies up to", "state"], ...rows])}${reasons.join("")}${next}`,
  };
}
