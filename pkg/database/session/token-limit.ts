import { heapLimitBytes } from "../../runtime/node/thread-limits.js";

/** The heap that a token takes, with its share of the syntax tree and the plan. */
const TOKEN_BYTES = 512;

/**
 * The tokens of the longest Cypher or SQL text that this thread parses for a client. Stored
 * definitions have no such limit, because every node must be able to read them.
 */
export const TOKENS_MAX = Math.floor(heapLimitBytes() / TOKEN_BYTES);
