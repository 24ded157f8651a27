import { markFinishedStreams } from "../../../../runtime/node/finished-streams.js";
import { FILES_VARIABLE } from "../../../../runtime/node/writer-mark.js";

/** Only a node that replicates files reads the marks. */
export function markStreamsForFiles(): void {
  if (process.env[FILES_VARIABLE]) markFinishedStreams();
}
