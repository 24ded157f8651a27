/** Drivers, browsers and object mappers choose their queries by it: what we answer like. */
export const NEO4J_VERSION = "5.26.0";
