/** The roles that a user can hold. The list and its order are part of format level 7. */
export const USER_ROLES = ["monitor", "read", "write", "admin", "backup"] as const;
export type UserRole = (typeof USER_ROLES)[number];
