import { Client } from "../client.ts";
import { Failure } from "../failure.ts";
import type { Io } from "../io.ts";
import { object, show } from "../response-fields.ts";
import type { Finding } from "./finding.ts";

const name = "credentials";
const REJECTED = "rejected";

/**
 * Compares `NORNICDB_AUTH` and the tokens file, as each responding member has loaded them, with the
 * local node's. Needs the role `admin`.
 */
export async function checkCredentials(own: Client, env: Io["env"]): Promise<readonly Finding[]> {
  const expected = await checksumOf(own);
  if (expected === undefined || expected === REJECTED) return [];
  const members = Object.entries(await own.json("/admin/accounts"));
  const compared = await Promise.all(
    members.map(async ([id, diagnostics]) => {
      const { http: endpoint } = object(diagnostics);
      const isKnown = typeof endpoint === "string";
      return {
        id,
        checksum: isKnown ? await checksumOf(new Client({ endpoint }, env)) : undefined,
      };
    }),
  );
  const responded = compared.filter(({ checksum }) => checksum !== undefined);
  const differing = responded.filter(({ checksum }) => checksum !== expected);
  const ids = (some: typeof compared) => some.map(({ id }) => show(id)).join(", ");
  if (responded.length === 0) return [];
  if (differing.length === 0) return [{ name, status: "ok", detail: `equal on ${ids(responded)}` }];
  const detail = `NORNICDB_AUTH or the tokens file of ${ids(differing)} differs from this node's`;
  const next = "install the same one on every node and reload it, or use: nornicctl user add";
  return [{ name, status: "warn", detail, next }];
}

/** @returns undefined if the node is unreachable, has no leader or is too old to report one */
async function checksumOf(client: Client): Promise<unknown> {
  try {
    return object((await client.json("/admin/users")).configured).checksum;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return error.code === "UNAUTHENTICATED" || error.code === "FORBIDDEN" ? REJECTED : undefined;
  }
}
