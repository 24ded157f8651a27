/** `importFromReleased` resolves these imports in the sources of the previous release. */
export { FILE_LIMITS } from "../../pkg/files/limits.ts";
export { FileMember } from "../../pkg/files/thread/member.ts";
