export type DatabaseName = "neo4j" | "system";

/** A member of the cluster that serves the databases. */
export interface DatabaseHost {
  /** Its Bolt address; null if Bolt is off. */
  readonly address: string | null;
  readonly isWriter: boolean;
}

/** What only the client's thread knows about the server and the session. */
export interface ServerInfo {
  readonly user: string;
  readonly roles: readonly string[];
  readonly hosts: readonly DatabaseHost[];
}
