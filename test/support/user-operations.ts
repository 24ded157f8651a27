import type { UserRole } from "../../pkg/base/user-roles.ts";
import type { UserOperation } from "../../pkg/storage/index.ts";

/** Creates a user. Storage does not interpret the verifier. */
export const createUser = (
  name: string,
  roles: readonly UserRole[] = [],
  verifier = `verifier of ${name}`,
): UserOperation & { readonly op: "create" } => ({
  op: "create",
  name,
  roles,
  verifier,
  changeRequired: false,
  suspended: false,
  generation: "g1",
  mockKey: "key",
  onConflict: "fail",
});
