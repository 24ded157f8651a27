/** The Neo4j version that is reported to clients, which choose their queries by it. */
export const NEO4J_VERSION = "5.26.0";
