/**
 * The outcome of each applied command, kept beside the log. A replay is compared with it, and
 * replica verification consults it before it replaces a replica.
 */
export { OUTCOMES_DIRECTORY, OutcomeFiles } from "./outcome-files.js";
export { OutcomeLog } from "./outcome-log.js";
