/** The roles that a user can hold. The list and its order are part of format level 7. */
export const USER_ROLES = ["monitor", "read", "write", "admin", "backup"] as const;
export type UserRole = (typeof USER_ROLES)[number];

/** A user in the replicated state. */
export interface User {
  readonly name: string;
  /** A salted SCRAM-SHA-256 verifier, in PostgreSQL's text form. */
  readonly verifier: string;
  /** In the order of `USER_ROLES`. */
  readonly roles: readonly UserRole[];
  /** The user may do nothing except change the password. */
  readonly changeRequired: boolean;
  readonly suspended: boolean;
  /**
   * An opaque value. When it changes, each node closes the user's connections, even a node that never
   * observed the intermediate state, such as a drop before a create.
   */
  readonly generation: string;
  /** A secret from which all nodes derive the same SCRAM salt for a name that is no user's. */
  readonly mockKey: string;
}
