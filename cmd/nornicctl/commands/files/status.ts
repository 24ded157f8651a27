import type { Client, Json } from "../../client.ts";
import { bytesText } from "../../output.ts";
import { object, show } from "../../response-fields.ts";

/** @returns undefined if the node replicates no files */
export async function filesStatus(client: Client): Promise<Json | undefined> {
  const status = await client.json("/admin/files", { alsoOk: [404] }).catch(() => undefined);
  return typeof status?.count === "number" ? status : undefined;
}

export function filesText({
  state,
  count,
  bytes,
  pending,
  lagMs,
  transfer,
  setAside,
}: Json): string {
  const { path, doneBytes, totalBytes } = object(transfer);
  const lag =
    state === "waiting"
      ? "not compared with the log yet"
      : `lag ${show(pending)} files, ${show(lagMs)} ms`;
  return [
    `${show(count)}, ${bytesText(Number(bytes))}`,
    pending === null ? "lag unknown" : lag,
    path && `${show(path)}: ${bytesText(Number(doneBytes))} of ${bytesText(Number(totalBytes))}`,
    Array.isArray(setAside) && setAside.length > 0 && `set aside: ${setAside.length}`,
  ]
    .filter(Boolean)
    .join("; ");
}
