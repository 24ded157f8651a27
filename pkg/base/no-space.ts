/** The errno of EDQUOT on Linux and on macOS. Node maps neither to a name. */
const EDQUOT_ERRNOS = [-122, -69];

/** Whether a write failed because the disk is full or a quota is exceeded. */
export function isNoSpace(error: unknown): boolean {
  const { code, errno } = Object(error) as { readonly code?: unknown; readonly errno?: unknown };
  return code === "ENOSPC" || code === "EDQUOT" || EDQUOT_ERRNOS.includes(errno as number);
}
