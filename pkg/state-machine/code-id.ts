import { createHash } from "node:crypto";
import type { AnyDefinition } from "./application-state.js";
import { FIRST_VERSION } from "./at-version.js";

const ID_CHARS = 16;

/**
 * SM-24: hashes what is known to decide a command's outcome. The source text of a function omits
 * the helpers and constants that it uses, for which the release id stands.
 */
export function codeIdOf(definition: AnyDefinition<object>, releaseId: string = ""): string {
  const { version = FIRST_VERSION, commands = {}, errors = [] } = definition;
  const { initial, apply, migrate, snapshot, restore } = definition;
  // With `commands`, `apply` is the library's dispatcher.
  const handlers = definition.commands ? Object.entries(commands).flat() : [apply];
  const parts = [version, releaseId, initial, migrate, snapshot, restore, ...handlers, ...errors];
  const hash = createHash("sha256").update(JSON.stringify(parts.map(String)));
  return hash.digest("hex").slice(0, ID_CHARS);
}
