import { usageError } from "./failure.ts";

/**
 * Encodes an id or name for a request path.
 * @throws Failure if the path would then address another route, as URLs resolve these segments
 */
export function pathSegment(id: string): string {
  if (!["", ".", ".."].includes(id)) return encodeURIComponent(id);
  throw usageError(
    `"${id}" is not a valid id or name`,
    "copy it from the output of the list command",
  );
}
