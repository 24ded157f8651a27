/** `importFromReleased` resolves this import in the sources of the previous release. */
export { hashState } from "../../pkg/state-machine/state-hash.ts";
