import { isError } from "./built-ins.ts";

/** The message of a caught value, which need not be an `Error`. */
export function messageOf(error: unknown): string {
  return isError(error) ? error.message : String(error);
}
