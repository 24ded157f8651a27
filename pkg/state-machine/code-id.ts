import { createHash } from "node:crypto";
import { UNPROVEN } from "../replication/abort/core.ts";
import type { AnyDefinition } from "./application-state.ts";
import { FIRST_VERSION } from "./at-version.ts";
import type { SourceDigest } from "./source-digest.ts";

const ID_CHARS = 16;

/**
 * SM-24: hashes what is known to decide a command's outcome. If the digest of the sources has a gap,
 * only a release id makes the result a proof of equal code.
 */
export function codeIdOf(
  definition: AnyDefinition<object>,
  { hash: sources, gap }: SourceDigest,
  releaseId: string = "",
): string {
  const { version = FIRST_VERSION, commands = {}, errors = [] } = definition;
  const { initial, apply, migrate, snapshot, restore } = definition;
  // With `commands`, `apply` is the library's dispatcher.
  const handlers = definition.commands ? Object.entries(commands).flat() : [apply];
  const parts = [
    version,
    sources,
    releaseId,
    initial,
    migrate,
    snapshot,
    restore,
    ...handlers,
    ...errors,
  ];
  const hash = createHash("sha256").update(JSON.stringify(parts.map(String)));
  const prefix = gap !== undefined && releaseId === "" ? UNPROVEN : "";
  return prefix + hash.digest("hex").slice(0, ID_CHARS);
}
